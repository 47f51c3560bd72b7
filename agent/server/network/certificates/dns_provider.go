package certificates

import (
	"cube/agent/server/network/dnszone"
	"cube/api"
	"cube/fsm"
)

// providerOf returns the provider with the longest domain that contains host, or nil.
func (a *Authority) providerOf(host string) (best *dnszone.Provider) {
	for i, p := range a.DNS {
		if !dnszone.InDomain(host, p.Domain) {
			continue
		}
		if best == nil || len(p.Domain) > len(best.Domain) {
			best = &a.DNS[i]
		}
	}
	return best
}

// allowedProvider is like providerOf, but returns nil if the host's namespace may not use the provider.
//
// The other challenges only succeed for names that point at the cluster. DNS-01 succeeds for any name in the domain,
// such as that of the mail server, so it isn't enough that a team was the first to claim a host.
func (a *Authority) allowedProvider(snapshot *fsm.Snapshot, h fsm.TLSHost) *dnszone.Provider {
	provider := a.providerOf(h.Host)
	if provider == nil {
		return nil
	}
	namespace := api.NamespaceOf(h.Job)
	if h.Job == "" || api.IsPreview(namespace) { // An operator has chosen the host or its domain.
		return provider
	}
	quota := snapshot.Quota(api.RootNamespace(namespace)).Quota
	if quota.Hosts == nil && namespace != api.DefaultNamespace {
		return nil
	}
	if quota.CheckClaim(api.RouteClaim{Job: h.Job, Host: h.Host}) != nil {
		return nil
	}
	return provider
}

// Covering returns the host for which h's automatic certificate is ordered. With a DNS provider, previews share one
// wildcard certificate.
func (a *Authority) Covering(h fsm.TLSHost) fsm.TLSHost {
	if wildcard := api.WildcardFor(h.Host); api.IsPreview(api.NamespaceOf(h.Job)) && a.providerOf(wildcard) != nil {
		h.Host = wildcard
	}
	return h
}

// automaticHosts returns the hosts that need an automatic certificate, once each.
func (a *Authority) automaticHosts(snapshot *fsm.Snapshot) (hosts []fsm.TLSHost) {
	seen := map[string]bool{}
	for _, h := range snapshot.TLSHosts() {
		h = a.Covering(h)
		if h.Certificate == "" && !seen[h.Host] {
			seen[h.Host] = true
			hosts = append(hosts, h)
		}
	}
	return hosts
}
