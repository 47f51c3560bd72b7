package config

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"cube/agent/server/certificates"
	"cube/agent/server/dnszone"
)

// acmeFile is the HCL form of certificates.Authority.
type acmeFile struct {
	Enabled    *bool    `hcl:"enabled"`
	Directory  *string  `hcl:"directory"`
	CAFile     *string  `hcl:"ca_file"`
	Email      *string  `hcl:"email"`
	CheckHosts *bool    `hcl:"check_hosts"`
	Resolvers  []string `hcl:"resolvers,optional"`
	EABKeyID   string   `hcl:"eab_key_id,optional"`
	EABKeyFile string   `hcl:"eab_key_file,optional"`

	DNS []dnsFile `hcl:"dns,block"`
}

// dnsFile is the HCL form of dnszone.Provider.
type dnsFile struct {
	Domain          string `hcl:"domain,label"`
	Provider        string `hcl:"provider"`
	CredentialsFile string `hcl:"credentials_file"`
	Server          string `hcl:"server,optional"`
	Alias           string `hcl:"alias,optional"`

	EdgeNames []string `hcl:"edge_names,optional"`
}

func (f *dnsFile) apply(a *certificates.Authority) error {
	canonical := func(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
	p := dnszone.Provider{Domain: canonical(f.Domain), Name: f.Provider, CredentialsFile: f.CredentialsFile,
		Server: f.Server, Alias: canonical(f.Alias)}
	if _, _, err := net.SplitHostPort(p.Server); err != nil && p.Server != "" {
		p.Server = net.JoinHostPort(p.Server, "53")
	}
	isName := regexp.MustCompile(`^[\w-]{1,63}(\.[\w-]{1,63})*$`).MatchString
	switch {
	case !isName(p.Domain):
		return errors.New(`the label must be a domain such as "example.com", which includes all names below it`)
	case p.Alias != "" && !isName(p.Alias):
		return fmt.Errorf("alias must be a DNS name, got %.80q", f.Alias)
	case slices.ContainsFunc(a.DNS, func(other dnszone.Provider) bool { return other.Domain == p.Domain }):
		return errors.New("the domain already has a dns block")
	}
	for _, text := range f.EdgeNames {
		name := canonical(text)
		lists := func(other dnszone.Provider) bool { return slices.Contains(other.EdgeNames, name) }
		switch {
		case !isName(name) || !dnszone.InDomain(name, p.Domain):
			return fmt.Errorf("edge_names must be full names in the domain, without wildcards, such as %q, got %.80q",
				"edges."+p.Domain, text)
		case lists(p) || slices.ContainsFunc(a.DNS, lists):
			return fmt.Errorf("edge_names lists %s twice", name)
		}
		p.EdgeNames = append(p.EdgeNames, name)
	}
	a.DNS = append(a.DNS, p)
	return p.Validate()
}

func (f *acmeFile) apply(a *certificates.Authority) error {
	if f == nil {
		return nil
	}
	if f.Enabled != nil {
		a.Disabled = !*f.Enabled
	}
	if f.CheckHosts != nil {
		a.SkipHostCheck = !*f.CheckHosts
	}
	set(&a.Directory, f.Directory)
	if u, err := url.Parse(a.Directory); f.Directory != nil && (err != nil || u.Scheme != "https" || u.Host == "") {
		return fmt.Errorf(`"directory" must be an https:// URL, got %.120q`, a.Directory)
	}
	set(&a.Email, f.Email)
	if a.Email != "" && (strings.Count(a.Email, "@") != 1 || strings.ContainsAny(a.Email, " ,:<>")) {
		return fmt.Errorf("email must be an address such as ops@example.com, got %.120q", a.Email)
	}
	for _, block := range f.DNS {
		if err := block.apply(a); err != nil {
			return fmt.Errorf("dns %.80q: %w", block.Domain, err)
		}
	}
	if err := f.applyResolvers(a); err != nil {
		return err
	}
	if err := f.loadRoots(a); err != nil {
		return err
	}
	return f.loadBinding(a)
}

func (f *acmeFile) applyResolvers(a *certificates.Authority) error {
	for _, server := range f.Resolvers {
		if _, err := netip.ParseAddr(server); err == nil {
			server = net.JoinHostPort(server, "53")
		}
		if _, err := netip.ParseAddrPort(server); err != nil {
			return fmt.Errorf("resolvers must be IP addresses with optional ports, got %.80q", server)
		}
		a.Resolvers = append(a.Resolvers, server)
	}
	return nil
}

func (f *acmeFile) loadRoots(a *certificates.Authority) (err error) {
	if f.CAFile != nil {
		a.Roots, err = readCAFile(*f.CAFile)
	}
	return err
}

func readCAFile(path string) (*x509.CertPool, error) {
	const maxBundle = 4 << 20
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxBundle))
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("ca_file: %s contains no PEM certificates", path)
	}
	return roots, nil
}

func (f *acmeFile) loadBinding(a *certificates.Authority) error {
	if (f.EABKeyID == "") != (f.EABKeyFile == "") {
		return errors.New("eab_key_id and eab_key_file must be set together")
	}
	if f.EABKeyID == "" {
		return nil
	}
	text, err := readConfig(f.EABKeyFile)
	if err != nil {
		return fmt.Errorf("eab_key_file: %w", err)
	}
	// CAs issue EAB keys in both base64 alphabets, with and without padding.
	key := strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(strings.TrimSpace(string(text)))
	if raw, err := base64.RawURLEncoding.DecodeString(key); err != nil || len(raw) == 0 {
		return fmt.Errorf("eab_key_file: %s must contain only the base64-encoded key", f.EABKeyFile)
	}
	a.EABKeyID, a.EABKey = f.EABKeyID, key
	return nil
}
