package fsm

import (
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// SetRouteFailures replaces the list of a job's failing routes. It ignores routes that aren't meant to serve, because
// the job may have changed since the leader looked.
type SetRouteFailures struct {
	Job      string
	Failures []api.RouteFailure
}

func (b *SetRouteFailures) apply(s *state, _ string) Result {
	if !s.isJob(b.Job) {
		return s.done()
	}
	old := s.jobs.get(b.Job)
	next := *old
	next.failures = b.Failures
	s.putJob(&next)
	announce := func(t model.EventType, detail api.Reason) {
		s.emit(model.Event{Type: t, Job: b.Job, Version: old.current().Version, Detail: detail})
	}
	for _, f := range next.failures {
		if !old.fails(f.Route) {
			announce(model.EventRouteFailing, reason.RouteFailing.New(f.Route, string(f.Cause), f.Percent, f.Edge))
		}
	}
	for _, f := range old.failures {
		if !next.fails(f.Route) {
			announce(model.EventRouteRecovered, reason.RouteRecovered.New(f.Route))
		}
	}
	return s.done()
}

func (j *job) fails(route string) bool {
	return slices.ContainsFunc(j.failures, func(f api.RouteFailure) bool { return f.Route == route })
}

// dropIntendedFailures ends the failures of routes that the user has turned off. That is no recovery, so it is silent.
func (j *job) dropIntendedFailures() {
	var kept []api.RouteFailure
	for _, f := range j.failures {
		if j.shouldServe(f.Route) {
			kept = append(kept, f)
		}
	}
	j.failures = kept
}

func (j *job) shouldServe(route string) bool {
	current := j.current()
	if current == nil || current.Stopped {
		return false
	}
	return slices.ContainsFunc(current.RouteClaims(), func(c api.RouteClaim) bool {
		if c.Name != route {
			return false
		}
		if current.Slots(current.Task(c.Task)) == 0 {
			return false // The task is scaled to zero.
		}
		return !slices.ContainsFunc(j.maintenance, func(m maintenance) bool { return m.Host == c.Host })
	})
}

// ShouldServe reports whether a job has the route or exposed port, and is neither stopped, scaled to 0 nor in
// maintenance.
func (s *Snapshot) ShouldServe(job, route string) bool { return s.jobs.get(job).shouldServe(route) }

// RouteFailures returns a job's routes and exposed ports that keep failing. The caller must not modify the result.
func (s *Snapshot) RouteFailures(job string) []api.RouteFailure {
	if j := s.jobs.get(job); j != nil {
		return slices.Clip(j.failures)
	}
	return nil
}

// TrustedEdges returns the IDs of the ready edge nodes that have the edge permission. Any node can claim to be an edge.
// Without the permission, it could report fake requests, or hold decisions up by not responding.
func (s *Snapshot) TrustedEdges() []string { return trustedEdges(s.Nodes(), s.EdgeAllowed) }

func trustedEdges(nodes iter.Seq2[*api.Node, api.Resources], allowed func(node string) bool) (ids []string) {
	for n := range nodes {
		if n.Edge != nil && n.Status == api.NodeReady && allowed(n.ID) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// siteIsDown reports whether a task of the given version of a job has routes, but serves nobody. If it only fails on
// some routes, the edges' samples show which.
func (s *state) siteIsDown(j *api.Job) bool {
	row := s.jobs.get(j.Name)
	works := func(r api.Route) bool {
		return !slices.ContainsFunc(row.failures, func(f api.RouteFailure) bool {
			return f.Down && (f.Route == r.Pattern() || f.Cause == api.OutcomeUnreachable)
		})
	}
	return slices.ContainsFunc(j.Tasks, func(t *api.Task) bool {
		if len(t.Routes) == 0 || j.CountOf(t) == 0 {
			return false
		}
		healthy := false
		s.eachOfJob(row.handle, func(a allocation) bool {
			if s.names[a.task] == t.Name && a.countsHealthy() {
				healthy = true
			}
			return !healthy
		})
		return !healthy || !slices.ContainsFunc(t.Routes, works)
	})
}

func anyDown(failures []api.RouteFailure) bool {
	return slices.ContainsFunc(failures, func(f api.RouteFailure) bool { return f.Down })
}

// withRouteFailures takes a status that is based on the instances alone, and makes it worse if routes fail.
func withRouteFailures(status string, failures []api.RouteFailure) string {
	looksFine := []string{api.JobRunning, api.JobStarting, api.JobUpdating, api.JobUpdatePaused, api.JobDegraded}
	switch {
	case len(failures) == 0 || !slices.Contains(looksFine, status):
		return status
	case anyDown(failures):
		return api.JobUnhealthy
	}
	return api.JobDegraded
}

func (t *tables) persistRouteFailures(k *snapshotWriter) {
	t.jobs.rows.Scan(func(j *job) bool {
		if len(j.failures) == 0 {
			return true
		}
		k.name(j.handle)
		k.json(j.failures)
		return k.row()
	})
}

func (s *state) restoreRouteFailures(r *reader) {
	j := s.jobs.get(s.names[s.handle(r)])
	if j.current() == nil {
		r.Fail("failing routes of an unknown job")
		return
	}
	r.json(&j.failures)
}
