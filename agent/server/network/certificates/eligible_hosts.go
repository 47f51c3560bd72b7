package certificates

import (
	"net/netip"
	"strings"

	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/api/reason"
	"cube/fsm"
)

// Ineligible returns why a host can't get an automatic certificate, or "" if it can.
func (a *Authority) Ineligible(snapshot *fsm.Snapshot, h fsm.TLSHost) api.Reason {
	needsProvider := api.IsWildcardHost(h.Host) && !dnszone.InDomain(h.Host, "localhost")
	if needsProvider {
		if a.providerOf(h.Host) == nil {
			return reason.WildcardHost.New()
		}
		if a.allowedProvider(snapshot, h) == nil {
			return reason.DNSNotAllowed.New(api.NamespaceOf(h.Job))
		}
	}
	return a.ineligibleName(h.Host)
}

// ineligibleName is like Ineligible, but assumes that the cluster can prove its control of the host.
func (a *Authority) ineligibleName(host string) api.Reason {
	_, err := netip.ParseAddr(host)
	isIP := err == nil
	switch {
	case isIP, dnszone.InDomain(host, "localhost"):
		return reason.HostNotPublic.New()
	case a.Dev:
		return reason.ACMEDev.New()
	case a.Disabled:
		return reason.ACMEDisabled.New()
	case strings.Contains(a.directory(), ".api.letsencrypt.org/") && !publicName(host):
		return reason.HostNotPublic.New()
	}
	return ""
}

// publicName reports whether a host name is public. It excludes reserved names (RFC 2606, 6761, 6762, 8375) and those
// that are common in private networks.
func publicName(host string) bool {
	return strings.Contains(host, ".") && !dnszone.InDomain(host, "example", "example.com", "example.net",
		"example.org", "test", "invalid", "internal", "local", "localdomain", "arpa", "onion", "alt", "lan", "home",
		"corp", "intranet", "private")
}
