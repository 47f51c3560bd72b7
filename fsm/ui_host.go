package fsm

import (
	"slices"

	"cube/api"
	"cube/internal/model"
)

// checkUnrouted refuses a host for the web UI that a job has.
func (t *tables) checkUnrouted(host string) error {
	if host == "" {
		return nil
	}
	for _, row := range t.routes.Items() {
		if slices.ContainsFunc(row.routes, func(r model.JobRoute) bool { return r.Host == host }) {
			return api.Errorf(api.CodeConflict,
				"job %q already has a route for %s. The web UI requires a dedicated host name", row.job, host)
		}
	}
	return nil
}

// UIHost returns the web UI's host name.
func (t *tables) UIHost() api.UIHost {
	if t.settings == nil {
		return api.UIHost{}
	}
	return t.settings.UI
}

// checkUIHost rejects route claims for the UI's host, because a page served from the same origin could read users'
// tokens. Wildcards are allowed, because edges never route the UI's host to a job.
func (t *tables) checkUIHost(claims []api.RouteClaim) error {
	for _, c := range claims {
		if c.Host != "" && c.Host == t.UIHost().Host {
			return c.Errorf("%s is reserved for the web UI: choose another host", c.Host)
		}
	}
	return nil
}
