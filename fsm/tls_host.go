package fsm

import "cube/api"

// TLSHost is a host that edges should serve over HTTPS. All routes for a host have the same namespace and certificate.
type TLSHost struct {
	Host        string
	Job         string // the first job with a route for the host; "" for the UI's host
	Certificate string // full name of a custom certificate, or "" for an automatic one
}

// TLSHostOf returns the TLSHost for a job's route. The route must have TLS enabled.
func TLSHostOf(job string, r *api.Route) TLSHost {
	h := TLSHost{Host: r.Host, Job: job}
	if r.TLS != "" {
		h.Certificate = api.QualifiedName(api.NamespaceOf(job), r.TLS)
	}
	return h
}

// TLSHosts returns a new slice of unique hosts. The UI's host comes first, and the rest are in the same order as
// Routes.
func (t *tables) TLSHosts() (hosts []TLSHost) {
	if ui := t.UIHost(); ui.Host != "" {
		hosts = append(hosts, TLSHost{Host: ui.Host, Certificate: ui.Certificate})
	}
	seen := map[string]bool{}
	t.routes.Scan(func(row routeRow) bool {
		for _, r := range row.routes {
			if seen[r.Host] || !r.UsesTLS() {
				continue
			}
			seen[r.Host] = true
			hosts = append(hosts, TLSHostOf(r.Job, &r.Route))
		}
		return true
	})
	return hosts
}

// HostsUsing returns the hosts whose routes use the given custom certificate.
func (t *tables) HostsUsing(certificate string) (hosts []string) {
	for _, h := range t.TLSHosts() {
		if h.Certificate == certificate {
			hosts = append(hosts, h.Host)
		}
	}
	return hosts
}

// UncoveredHost returns a host that would lose HTTPS if a custom certificate were replaced, or "" if there is none.
func (t *tables) UncoveredHost(certificate string, replacement *api.CertificateInfo) string {
	for _, host := range t.HostsUsing(certificate) {
		if !replacement.Covers(host) {
			return host
		}
	}
	return ""
}
