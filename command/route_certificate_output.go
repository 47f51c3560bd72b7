package command

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
)

// certificateSummary describes how long a route's certificate is valid.
func certificateSummary(f format, c *api.CertificateStatus) string {
	switch {
	case c == nil:
		return ""
	case c.NotAfter.IsZero() && (!c.Since.IsZero() || c.Code == reason.Ordering.Code()):
		return "pending"
	case c.NotAfter.IsZero():
		return "none"
	case f.now.After(c.NotAfter):
		return "expired"
	}
	return daysOrDuration(c.NotAfter.Sub(f.now)) + " left"
}

// daysOrDuration formats a duration. It avoids months, because certificate lifetimes are given in days.
func daysOrDuration(d time.Duration) string {
	if days := int(d.Hours() / 24); days >= 2 {
		return countOf(days, "day")
	}
	return duration(d)
}

func addCertificate(b *block, f format, v *api.RouteView) {
	c := v.Certificate
	if c == nil {
		return
	}
	text := certificateSummary(f, c)
	if !c.NotAfter.IsZero() {
		text += " (until " + c.NotAfter.UTC().Format("2006-01-02 15:04 UTC") + ")"
	}
	if c.Name != "" {
		text = c.Name + ", " + text
	}
	if c.RenewAt.After(f.now) {
		text += ", renews in " + daysOrDuration(c.RenewAt.Sub(f.now))
	}
	if plainLocalhost(v) {
		text += " (HTTPS on .localhost needs a custom certificate: see 'cube certificate set')"
	}
	b.add("Certificate", "%s", text)
	b.addIf("Issuer", c.Issuer)
	for _, problem := range httpsProblems(f, v) {
		b.add("HTTPS", "%s", problem)
	}
}

// plainLocalhost reports whether a TLS route serves a .localhost name without a custom certificate.
func plainLocalhost(v *api.RouteView) bool {
	return v.Certificate.Name == "" && strings.HasSuffix("."+v.Route.Host, ".localhost")
}

// httpsProblems describes what a route's certificate is waiting for, and which edges can't serve HTTPS.
func httpsProblems(f format, v *api.RouteView) (problems []string) {
	c := v.Certificate
	if c == nil || plainLocalhost(v) {
		return nil
	}
	switch waiting := duration(f.now.Sub(c.Since)); {
	case c.Message == "":
	case c.Since.IsZero():
		problems = append(problems, c.Message)
	case c.NextAttempt.IsZero():
		problems = append(problems, fmt.Sprintf("%s (pending for %s)", c.Message, waiting))
	default:
		problems = append(problems, fmt.Sprintf("%s (pending for %s, next attempt in %s)", c.Message, waiting,
			duration(c.NextAttempt.Sub(f.now))))
	}
	for _, e := range v.Edges {
		if e.Denied && e.Status != api.EdgeDown {
			name := e.Name
			if api.CheckName(strings.ReplaceAll(strings.ToLower(name), ".", "")) != nil {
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
