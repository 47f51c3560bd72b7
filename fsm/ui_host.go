package fsm

import (
	"slices"

	"cube/api"
	"cube/internal/lib/model"
)

// SetUIHost sets or removes the web UI's host name.
type SetUIHost struct{ api.UIHost }

func (b *SetUIHost) apply(s *state, _ string) Result {
	for _, row := range s.routes.Items() {
		if slices.ContainsFunc(row.routes, func(r model.JobRoute) bool { return r.Host == b.Host }) {
			return refused(s.index, api.Errorf(api.CodeConflict,
				"job %q already has a route for %s. The web UI requires a dedicated host name", row.job, b.Host))
		}
	}
	if old := s.UIHost().Host; old != "" && old != b.Host {
		// Sign out all browsers. If a job claimed the old host name, open tabs would send their tokens to that job.
		s.signOutBrowsers()
	}
	s.certificates.ui = b.UIHost
	s.touch(WatchKey{Table: TableRoutes})
	return s.done()
}

// UIHost returns the web UI's host name.
func (t *tables) UIHost() api.UIHost { return t.certificates.ui }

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
