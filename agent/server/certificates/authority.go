// Package certificates manages the certificates that edges serve. The leader orders and renews automatic certificates
// over ACME (RFC 8555) and keeps custom ones in sync with their secrets. Any server can decrypt them for an edge.
//
// Every step of an order is written to the state before the next one starts, so a new leader can resume it.
package certificates

import (
	"cmp"
	"crypto/x509"
	"net/netip"
	"strings"

	"cube/api"
)

const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// Authority configures automatic certificates. The zero value uses Let's Encrypt.
type Authority struct {
	Disabled  bool
	Dev       bool           // like Disabled, with a different explanation
	Directory string         // URL
	Roots     *x509.CertPool // for connections to the CA; nil uses the system roots
	Email     string

	EABKeyID string // external account binding
	EABKey   string // base64url without padding

	SkipHostCheck bool
	Resolvers     []string // ip:port of the DNS servers for the host check; nil uses the system resolver
}

func (a *Authority) directory() string { return cmp.Or(a.Directory, letsEncrypt) }

// Ineligible returns why a host can't get an automatic certificate, or "" if it can.
func (a *Authority) Ineligible(host string) api.Reason {
	_, notIP := netip.ParseAddr(host)
	switch {
	case notIP == nil, inDomain(host, "localhost"):
		return api.NewReason(api.ReasonHostNotPublic)
	case strings.HasPrefix(host, "*."):
		return api.NewReason(api.ReasonWildcardHost)
	case a.Dev:
		return api.NewReason(api.ReasonACMEDev)
	case a.Disabled:
		return api.NewReason(api.ReasonACMEDisabled)
	case strings.Contains(a.directory(), ".api.letsencrypt.org/") && !publicName(host):
		return api.NewReason(api.ReasonHostNotPublic)
	}
	return ""
}

// publicName reports whether a host name is public. It excludes reserved names (RFC 2606, 6761, 6762, 8375) and those
// that are common in private networks.
func publicName(host string) bool {
	return strings.Contains(host, ".") && !inDomain(host, "example", "example.com", "example.net", "example.org",
		"test", "invalid", "internal", "local", "localdomain", "arpa", "onion", "alt", "lan", "home", "corp",
		"intranet", "private")
}

func inDomain(host string, domains ...string) bool {
	for _, d := range domains {
		if host == d || strings.HasSuffix(host, "."+d) {
			return true
		}
	}
	return false
}
