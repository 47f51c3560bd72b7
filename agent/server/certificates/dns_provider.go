package certificates

import (
	"cube/agent/server/dnszone"
	"cube/api"
	"cube/fsm"
)

// providerOf returns the provider with the longest domain that contains host, or nil.
func (a *Authority) providerOf(host string) (best *dnszone.Provider) {
	for i, p := range a.DNS {
		if dnszone.InDomain(host, p.Domain) && (best == nil || len(p.Domain) > len(best.Domain)) {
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
	if provider == nil || h.Job == "" { // only an operator can set the UI's host
		return provider
	}
	namespace := api.NamespaceOf(h.Job)
	quota := snapshot.Quota(namespace).Quota
	if quota.Hosts == nil && namespace != api.DefaultNamespace ||
		quota.CheckClaim(api.RouteClaim{Job: h.Job, Host: h.Host}) != nil {
		return nil
	}
	return provider
}
