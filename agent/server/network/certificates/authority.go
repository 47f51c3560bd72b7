// Package certificates manages the certificates that edges serve. The leader orders and renews automatic certificates
// over ACME (RFC 8555) and keeps custom ones in sync with their secrets. Any server can decrypt them for an edge.
//
// Every step of an order is written to the state before the next one starts, so a new leader can resume it.
package certificates

import (
	"cmp"

	"cube/agent/server/network/dnszone"
	"cube/api"
)

const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// Authority configures automatic certificates. The zero value uses Let's Encrypt.
type Authority struct {
	Disabled  bool
	Dev       bool                 // like Disabled, but reports a different reason
	Directory string               // URL
	Roots     api.RootCertificates // for connections to the CA
	Email     string

	EABKeyID string // external account binding
	EABKey   string // base64url without padding

	SkipHostCheck bool
	Resolvers     []string // ip:port of the DNS servers for all lookups; nil uses the system resolver
	DNS           []dnszone.Provider
}

func (a *Authority) directory() string { return cmp.Or(a.Directory, letsEncrypt) }

// NewAuthority takes settings with decrypted credentials.
func NewAuthority(s api.ACMESettings, dev bool) *Authority {
	a := &Authority{Disabled: s.Enabled != nil && !*s.Enabled, Dev: dev, Directory: s.Directory, Roots: s.CA,
		Email: s.Email, EABKeyID: s.EABKeyID, EABKey: s.BindingKey(),
		SkipHostCheck: s.CheckHosts != nil && !*s.CheckHosts, Resolvers: s.ResolverAddresses()}
	for _, p := range s.DNS {
		a.DNS = append(a.DNS, dnszone.Provider(p))
	}
	return a
}
