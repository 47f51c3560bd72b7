package show

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/command/cli"
)

// CertificateSummary describes how long a route's certificate is valid.
func CertificateSummary(f cli.Format, c *api.CertificateStatus) string {
	if c == nil {
		return ""
	}
	ordering := !c.Since.IsZero() || c.Code == reason.Ordering.Code()
	switch {
	case c.NotAfter.IsZero() && ordering:
		return "pending"
	case c.NotAfter.IsZero():
		return "none"
	case f.Now.After(c.NotAfter):
		return "expired"
	}
	return daysOrDuration(c.NotAfter.Sub(f.Now)) + " left"
}

// daysOrDuration formats a duration. It avoids months, because certificate lifetimes are given in days.
func daysOrDuration(d time.Duration) string {
	if days := int(d.Hours() / 24); days >= 2 {
		return cli.CountOf(days, "day")
	}
	return cli.Duration(d)
}

// AddCertificate adds the lines about a route's certificate, if it has one.
func AddCertificate(b *cli.Block, f cli.Format, v *api.RouteView) {
	c := v.Certificate
	if c == nil {
		return
	}
	text := CertificateSummary(f, c)
	if !c.NotAfter.IsZero() {
		text += " (until " + c.NotAfter.UTC().Format("2006-01-02 15:04 UTC") + ")"
	}
	if c.Name != "" {
		text = c.Name + ", " + text
	}
	if c.RenewAt.After(f.Now) {
		text += ", renews in " + daysOrDuration(c.RenewAt.Sub(f.Now))
	}
	if plainLocalhost(v) {
		text += " (HTTPS on .localhost needs a custom certificate: see 'cube certificate set')"
	}
	b.Add("Certificate", "%s", text)
	b.AddIf("Issuer", c.Issuer)
	for _, problem := range HTTPSProblems(f, v) {
		b.Add("HTTPS", "%s", problem)
	}
}

// plainLocalhost reports whether a TLS route serves a .localhost name without a custom certificate.
func plainLocalhost(v *api.RouteView) bool {
	return v.Certificate.Name == "" && strings.HasSuffix("."+v.Route.Host, ".localhost")
}

// HTTPSProblems describes what a route's certificate is waiting for, and which edges can't serve HTTPS.
func HTTPSProblems(f cli.Format, v *api.RouteView) (problems []string) {
	c := v.Certificate
	if c == nil || plainLocalhost(v) {
		return nil
	}
	if c.Message != "" {
		problems = append(problems, certificateProblem(f, c))
	}
	for _, e := range v.Edges {
		if e.Denied && e.Status != api.EdgeDown {
			name := e.Name
			withoutDots := strings.ReplaceAll(strings.ToLower(name), ".", "")
			if api.CheckName(withoutDots) != nil {
				name = "NODE" // Nodes choose their own names, so the name may not be safe to paste into a shell.
			}
			problems = append(problems, fmt.Sprintf(
				"edge %s is not allowed to serve HTTPS. If you trust the node, run 'cube node edge -allow %s'",
				e.Name, name))
		}
	}
	return problems
}

// httpsNote returns a note for a route's URL. It is empty for hosts that are not expected to have a certificate.
func httpsNote(c *api.CertificateStatus) string {
	if c == nil {
		return ""
	}
	switch reason.Plain(c.Code) {
	case "", reason.HostNotPublic, reason.ACMEDev, reason.ACMEDisabled:
		return ""
	}
	return "HTTPS: " + c.Message
}

// certificateProblem returns the certificate's message, with the wait so far and the next attempt if they are known.
func certificateProblem(f cli.Format, c *api.CertificateStatus) string {
	if c.Since.IsZero() {
		return c.Message
	}
	waiting := cli.Duration(f.Now.Sub(c.Since))
	if c.NextAttempt.IsZero() {
		return fmt.Sprintf("%s (pending for %s)", c.Message, waiting)
	}
	return fmt.Sprintf("%s (pending for %s, next attempt in %s)", c.Message, waiting,
		cli.Duration(c.NextAttempt.Sub(f.Now)))
}
