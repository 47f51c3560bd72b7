package fsm

import (
	"cmp"
	"slices"

	"cube/api"
)

// Stopping a job can't be refused, so the routes beyond these sizes are left out instead.
const (
	maxStoppedRouteBytes          = 2 << 20
	maxNamespaceStoppedRouteBytes = 512 << 10
)

// StoppedRoutes returns the routes of stopped jobs, for which edges show an error page. A stopped job claims nothing,
// so a route is left out if it conflicts with one of a running job, or of a job that was submitted later.
func (s *Snapshot) StoppedRoutes() (out []api.JobRoute) {
	stopped := slices.DeleteFunc(s.routes.Items(), func(row routeRow) bool { return len(row.stopped) == 0 })
	if len(stopped) == 0 {
		return nil
	}
	slices.SortStableFunc(stopped, func(a, b routeRow) int {
		return cmp.Compare(s.Job(b.job).SubmittedAt.UnixNano(), s.Job(a.job).SubmittedAt.UnixNano())
	})
	var claims api.RouteClaimSet
	s.routes.Scan(func(row routeRow) bool { return claims.Add(row.claims...) == nil })
	total, byNamespace := 0, map[string]int{}
	for _, row := range stopped {
		size, namespace := routeBytes(s.Job(row.job)), api.NamespaceOf(row.job)
		if total+size > maxStoppedRouteBytes || byNamespace[namespace]+size > maxNamespaceStoppedRouteBytes {
			continue
		}
		total += size
		byNamespace[namespace] += size
		for _, r := range row.stopped {
			claim := api.RouteClaim{Job: r.Job, Name: r.Pattern(), Host: r.Host, TLS: r.TLS}
			if r.Host != s.UIHost().Host && claims.Add(claim) == nil {
				out = append(out, r)
			}
		}
	}
	return out
}
