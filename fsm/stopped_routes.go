package fsm

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// Stopping a job can't be refused, so the routes beyond this size are left out instead. Jobs with a restricted
// route are exempt, because they still count toward maxRouteBytes.
const maxStoppedRouteBytes = 2 << 20

// StoppedRoutes returns the routes of stopped jobs, for which edges show an error page. A stopped job only keeps its
// hosts for its namespace, so a route is left out if a running job, or one that was submitted later, has the same
// pattern. It is also left out if the web UI has its host.
//
// In all other cases, a restricted route stays in the list, whatever its size or another job's TLS setting. Without it,
// a broader route that has no restriction could get its requests.
func (s *Snapshot) StoppedRoutes() (out []model.JobRoute) {
	stopped := slices.DeleteFunc(s.routes.Items(), func(row routeRow) bool { return len(row.stopped) == 0 })
	if len(stopped) == 0 {
		return nil
	}
	slices.SortStableFunc(stopped, func(a, b routeRow) int {
		return cmp.Compare(s.Job(b.job).SubmittedAt.UnixNano(), s.Job(a.job).SubmittedAt.UnixNano())
	})
	var claims api.RouteClaimSet
	claim := func(r model.JobRoute) error { // without the TLS setting, which running jobs are free to change
		return claims.Add(api.RouteClaim{Job: r.Job, Name: r.Pattern(), Host: r.Host})
	}
	for r := range s.Routes() {
		_ = claim(r) // They were checked when they were submitted.
	}
	total := 0
	for _, row := range stopped {
		size := routeBytes(s.Job(row.job)) - row.bytes
		if total+size > maxStoppedRouteBytes {
			continue
		}
		total += size
		for _, r := range row.stopped {
			if r.Host != s.UIHost().Host && claim(r) == nil {
				out = append(out, r)
			}
		}
	}
	return out
}
