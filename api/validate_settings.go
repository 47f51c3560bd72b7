package api

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/agext/levenshtein"

	"cube/api/brief"
)

const (
	// MaxSettingsSize bounds the settings as JSON, in bytes. It leaves room for several bundles of certificates.
	MaxSettingsSize = 256 << 10
	maxBackupsKept  = 1000 // Listing backups requires one request per backup.
)

// Complete canonicalizes and validates the settings. If they leave out credentials or the network's range, it takes
// those from current. The error names the block, and never quotes a credential.
func (s *Settings) Complete(current *Settings) error {
	// ReplaceCredentials also copies the blocks, so canonicalize doesn't change the caller's slices.
	*s = *s.ReplaceCredentials(func(_ string, c Credential) Credential {
		return Credential(strings.TrimSpace(string(c)))
	})
	s.canonicalize()
	if s.Network.Range == "" {
		s.Network.Range = current.Network.Range
	}
	stored := current.Credentials()
	*s = *s.ReplaceCredentials(func(place string, c Credential) Credential {
		leftOut := c == "" || c == RedactedValue
		if leftOut && stored[place] != "" {
			return stored[place]
		}
		return c
	})
	if len(plainJSON(s)) > MaxSettingsSize {
		return Errorf(CodeTooLarge, "the settings are larger than %s", FormatBytes(MaxSettingsSize))
	}
	for _, check := range []func() error{s.checkBackups, s.checkWebhooks, s.checkOIDC, s.checkSingleBlocks} {
		if err := check(); err != nil {
			return Errorf(CodeInvalid, "%v", err)
		}
	}
	return nil
}

func (s *Settings) canonicalize() {
	s.Scheduling.NodeGrace = brief.WithoutDays(s.Scheduling.NodeGrace)
	s.Scheduling.DisconnectAfter = brief.WithoutDays(s.Scheduling.DisconnectAfter)
	for i, b := range s.Backups {
		s.Backups[i].Every = brief.WithoutDays(b.Every)
		if strings.HasPrefix(b.To, "/") {
			s.Backups[i].To = path.Clean(b.To)
		} else {
			s.Backups[i].To = strings.TrimRight(b.To, "/")
		}
	}
	for i := range s.ACME.DNS {
		p := &s.ACME.DNS[i]
		p.Domain = CanonicalHost(p.Domain)
		p.Alias = CanonicalHost(p.Alias)
		p.EdgeNames = slices.Clone(p.EdgeNames)
		for j, name := range p.EdgeNames {
			p.EdgeNames[j] = CanonicalHost(name)
		}
	}
}

func (s *Settings) checkSingleBlocks() error {
	if h := s.Heartbeat; h != nil {
		if err := checkReceiver(h.URL, h.CA); err != nil {
			return fmt.Errorf("heartbeat: %w", err)
		}
	}
	if err := s.ACME.check(); err != nil {
		return fmt.Errorf("acme: %w", err)
	}
	if err := s.Scheduling.check(); err != nil {
		return fmt.Errorf("scheduling: %w", err)
	}
	if err := s.UI.Complete(); err != nil {
		return fmt.Errorf("ui: %w", err)
	}
	if _, err := s.Network.Parse(); err != nil {
		return fmt.Errorf("network: %w", err)
	}
	return nil
}

func (c Credential) missing() bool { return c == "" || c == RedactedValue }

func missingCredential(key string) error {
	return fmt.Errorf("set %s: the cluster has none to keep for this block", key)
}

func (r RootCertificates) check() error {
	if strings.Contains(string(r), "PRIVATE KEY") {
		return errors.New("ca is not kept secret, so it must not contain a private key")
	}
	if r != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(r)) {
		return errors.New(`ca must contain PEM certificates, such as file("ca.pem")`)
	}
	return nil
}

func (s *Settings) checkBackups() error {
	for i, b := range s.Backups {
		if !strings.HasPrefix(b.To, "/") && !b.IsBucket() {
			return errors.New(`backup: "to" must be an absolute path on the servers, or a URL such as s3://HOST/BUCKET`)
		}
		if b.IsBucket() && strings.ContainsAny(b.To, "@?#") {
			return errors.New(`backup: "to" must have the form s3://HOST/BUCKET/FOLDER, without credentials`)
		}
		if err := b.check(); err != nil {
			return fmt.Errorf("backup %.200q: %w", b.To, err)
		}
		if slices.ContainsFunc(s.Backups[:i], func(o BackupStore) bool { return o.To == b.To }) {
			return fmt.Errorf("backup %.200q: the store has two blocks: remove one", b.To)
		}
	}
	return nil
}

// IsBucket reports whether the store is not a directory.
func (b BackupStore) IsBucket() bool { return strings.HasPrefix(b.To, "s3://") || b.IsPlainHTTP() }

// IsPlainHTTP reports whether the store is a bucket that is reached without TLS, on a private network.
func (b BackupStore) IsPlainHTTP() bool { return strings.HasPrefix(b.To, "http://") }

func (b BackupStore) check() error {
	switch {
	case strings.ContainsFunc(b.To, func(r rune) bool { return !unicode.IsPrint(r) }):
		return errors.New(`"to" must contain only printable characters`)
	case b.Every != "" && durationOr(b.Every, 0) < time.Minute:
		return fmt.Errorf(`"every" must be a duration of at least 1m, such as 1h or 1d, got %.40q`, b.Every)
	case b.Kept() < 1 || b.Kept() > maxBackupsKept:
		return fmt.Errorf(`"keep" must be between 1 and %d, got %d`, maxBackupsKept, b.Kept())
	case !b.IsBucket() && b != (BackupStore{To: b.To, Every: b.Every, Keep: b.Keep}):
		return errors.New("keys, region and ca cannot be used with a directory")
	case b.IsPlainHTTP() && b.CA != "":
		return errors.New("ca cannot be used with http://: for HTTPS, write s3://")
	case !regexp.MustCompile(`^[\w.-]*$`).MatchString(b.Region):
		return fmt.Errorf("region must be a name such as eu-west-1, got %.40q", b.Region)
	case b.AccessKeyID == "" && b.SecretAccessKey != "":
		return errors.New("secret_access_key needs access_key_id")
	case b.AccessKeyID != "" && b.SecretAccessKey.missing():
		return missingCredential("secret_access_key")
	}
	return b.CA.check()
}

func (s *Settings) checkWebhooks() error {
	for i, w := range s.Webhooks {
		if CheckName(w.Name) != nil { // The name could be the URL, so the error leaves it out.
			return errors.New(`notify: the name must consist of lowercase letters, digits and hyphens, such as "ops"`)
		}
		if err := w.check(); err != nil {
			return fmt.Errorf("notify %q: %w", w.Name, err)
		}
		if slices.ContainsFunc(s.Webhooks[:i], func(o Webhook) bool { return o.Name == w.Name }) {
			return fmt.Errorf("notify %q: each block must have a unique name", w.Name)
		}
	}
	return nil
}

func checkReceiver(address Credential, ca RootCertificates) error {
	u, err := url.Parse(string(address))
	switch {
	case address.missing():
		return missingCredential("url")
	case err != nil || !isWebURL(u) || strings.Contains(string(address), " "):
		return errors.New("url must be one http:// or https:// URL")
	}
	return ca.check()
}

func (w Webhook) check() error {
	if err := checkReceiver(w.URL, w.CA); err != nil {
		return err
	}
	switch {
	case w.On != nil && len(w.On) == 0:
		return errors.New(`"on" must list at least one event: to get all problems and failures, remove the key`)
	case w.Namespaces != nil && len(w.Namespaces) == 0:
		return errors.New("namespaces must not be empty: to include all namespaces, remove the key")
	}
	for _, namespace := range w.Namespaces {
		if err := CheckNamespace(namespace); err != nil {
			return err
		}
	}
	known := append(NotifyEvents(), allEvents)
	for _, e := range w.On {
		if !slices.Contains(known, e) {
			return unknownEvent(brief.Text(string(e), 40), known)
		}
	}
	return nil
}

func unknownEvent(name string, known []NotifyEvent) error {
	const maxDistance = 3
	distance := func(to NotifyEvent) int { return levenshtein.Distance(name, string(to), nil) }
	closest := slices.MinFunc(known, func(a, b NotifyEvent) int { return distance(a) - distance(b) })
	if distance(closest) <= min(maxDistance, len(name)/2) {
		return fmt.Errorf("unknown event %q; did you mean %q?", name, closest)
	}
	return fmt.Errorf("unknown event %q: must be one of %v", name, known)
}

func (a ACMESettings) check() error {
	u, err := url.Parse(a.Directory)
	isHTTPS := err == nil && u.Scheme == "https" && u.Host != ""
	isEmail := strings.Count(a.Email, "@") == 1 && !strings.ContainsAny(a.Email, " ,:<>")
	switch {
	case a.Directory != "" && !isHTTPS:
		return fmt.Errorf(`"directory" must be an https:// URL, got %.120q`, a.Directory)
	case a.Email != "" && !isEmail:
		return fmt.Errorf("email must be an address such as ops@example.com, got %.120q", a.Email)
	}
	for _, resolver := range a.ResolverAddresses() {
		if _, err := netip.ParseAddrPort(resolver); err != nil {
			return fmt.Errorf("resolvers must be IP addresses with optional ports, got %.80q", resolver)
		}
	}
	for i, p := range a.DNS {
		if err := p.check(a.DNS[:i]); err != nil {
			return fmt.Errorf("dns %.80q: %w", p.Domain, err)
		}
	}
	if err := a.checkBinding(); err != nil {
		return err
	}
	return a.CA.check()
}

// BindingKey returns EABKey as base64url without padding. Authorities issue keys in all forms of base64.
func (a ACMESettings) BindingKey() string {
	return strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(string(a.EABKey))
}

func (a ACMESettings) checkBinding() error {
	_, err := base64.RawURLEncoding.DecodeString(a.BindingKey())
	switch {
	case a.EABKeyID == "" && a.EABKey != "":
		return errors.New("eab_key needs eab_key_id")
	case a.EABKeyID != "" && a.EABKey.missing():
		return missingCredential("eab_key")
	case err != nil:
		return errors.New("eab_key must be only the base64-encoded key")
	}
	return nil
}

func isDNSName(name string) bool {
	return regexp.MustCompile(`^[\w-]{1,63}(\.[\w-]{1,63})*$`).MatchString(name)
}

func (p DNSProvider) check(earlier []DNSProvider) error {
	switch {
	case !isDNSName(p.Domain):
		return errors.New(`the label must be a domain such as "example.com", which includes all names below it`)
	case slices.ContainsFunc(earlier, func(o DNSProvider) bool { return o.Domain == p.Domain }):
		return errors.New("the domain already has a dns block")
	case p.Provider != "cloudflare" && p.Provider != "rfc2136":
		return fmt.Errorf(`provider must be "cloudflare" or "rfc2136", got %.40q`, p.Provider)
	case p.Provider == "rfc2136" && p.Server == "":
		return errors.New(`set "server" to the address of the name server that accepts updates`)
	case p.Provider != "rfc2136" && p.Server != "":
		return errors.New(`"server" only applies to the provider "rfc2136"`)
	case p.Alias != "" && !isDNSName(p.Alias):
		return fmt.Errorf("alias must be a DNS name, got %.80q", p.Alias)
	case p.Token.missing():
		return missingCredential("token")
	}
	return p.checkEdgeNames(earlier)
}

func (p DNSProvider) checkEdgeNames(earlier []DNSProvider) error {
	for i, name := range p.EdgeNames {
		if !isDNSName(name) || !strings.HasSuffix("."+name, "."+p.Domain) {
			return fmt.Errorf("edge_names must be full names in the domain, without wildcards, such as %q, got %.80q",
				"edges."+p.Domain, name)
		}
		lists := func(o DNSProvider) bool { return slices.Contains(o.EdgeNames, name) }
		if slices.Contains(p.EdgeNames[:i], name) || slices.ContainsFunc(earlier, lists) {
			return fmt.Errorf("edge_names lists %s twice", name)
		}
	}
	return nil
}

func (s *Settings) checkOIDC() error {
	for i, p := range s.OIDC {
		if err := p.check(s.OIDC[:i]); err != nil {
			return fmt.Errorf("oidc %.40q: %w", p.Name, err)
		}
	}
	return nil
}

// IsLoopbackURL reports whether u is a plain HTTP URL that doesn't leave the machine.
func IsLoopbackURL(u *url.URL) bool {
	ip, _ := netip.ParseAddr(u.Hostname())
	loopback := u.Hostname() == "localhost" || ip.IsLoopback()
	return u.Scheme == "http" && loopback
}

// IsProtectedURL reports whether requests for u are safe from the network.
func IsProtectedURL(u *url.URL) bool {
	encrypted := u.Scheme == "https" && u.Host != ""
	return encrypted || IsLoopbackURL(u)
}

func (p OIDCProvider) check(earlier []OIDCProvider) error {
	u, err := url.Parse(p.Issuer)
	hasClientSettings := p.ClientSecret != "" || p.Scopes != nil
	switch {
	case err != nil || !IsProtectedURL(u) || u.User != nil || strings.ContainsAny(p.Issuer, "?#"):
		return errors.New("issuer must be an https:// URL, such as https://accounts.google.com")
	case (p.ClientID == "") == (p.Audience == ""):
		return errors.New("set either client_id, for people, or audience, for pipelines")
	case p.Audience != "" && hasClientSettings:
		return errors.New("client_secret and scopes are only allowed with client_id")
	case p.ClientSecret == RedactedValue:
		return missingCredential("client_secret")
	}
	for _, o := range earlier {
		if o.Name == p.Name {
			return errors.New("each block must have a unique name")
		}
		if o.Issuer == p.Issuer && o.ClientID+o.Audience == p.ClientID+p.Audience {
			return fmt.Errorf("oidc %q accepts the same ID tokens: use another client_id or audience", o.Name)
		}
	}
	if err := CheckProviderName(p.Name); err != nil {
		return err
	}
	return p.CA.check()
}

func (s SchedulingSettings) check() error {
	if !slices.Contains(Algorithms(), s.Algorithm()) {
		return fmt.Errorf("invalid scheduler %.40q: must be one of %v", s.Scheduler, Algorithms())
	}
	types := []JobType{JobService, JobBatch, JobSystem, JobSysbatch}
	for _, t := range s.Preempt {
		if !slices.Contains(types, t) {
			return fmt.Errorf("preempt: invalid job type %.40q: must be one of %v", t, types)
		}
	}
	for _, period := range [][2]string{{"node_grace", s.NodeGrace}, {"disconnect_after", s.DisconnectAfter}} {
		if key, text := period[0], period[1]; text != "" && durationOr(text, 0) <= 0 {
			return fmt.Errorf("%s must be a positive duration such as 30s, got %.40q", key, text)
		}
	}
	return nil
}
