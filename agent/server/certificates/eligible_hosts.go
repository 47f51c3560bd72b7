package certificates

import (
	"net/netip"
	"strings"

	"cube/api"
	"cube/fsm"
)

// Ineligible returns why a host can't get an automatic certificate, or "" if it can.
func (a *Authority) Ineligible(snapshot *fsm.Snapshot, h fsm.TLSHost) api.Reason {
	host := h.Host
	_, notIP := netip.ParseAddr(host)
	switch {
	case notIP == nil, inDomain(host, "localhost"):
		return api.NewReason(api.ReasonHostNotPublic)
	case api.IsWildcardHost(host) && a.providerOf(host) == nil:
		return api.NewReason(api.ReasonWildcardHost)
	case api.IsWildcardHost(host) && a.allowedProvider(snapshot, h) == nil:
		return api.NewReason(api.ReasonDNSNotAllowed, api.NamespaceOf(h.Job))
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
