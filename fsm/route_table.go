package fsm

import (
	"iter"
	"reflect"

	"cube/api"
	"cube/fsm/rowtree"
)

// routeRow holds the routes and exposed ports of a job's current version. Stopped jobs and jobs without routes or
// exposed ports have no row. The rows are derived from the job table, so they are not persisted in snapshots.
type routeRow struct {
	job    string
	routes []api.JobRoute
	ports  []api.IngressPort
	claims []api.RouteClaim
	bytes  int // see routeBytes
}

func newRoutes() rowtree.Tree[routeRow] {
	return rowtree.New(func(a, b *routeRow) bool { return a.job < b.job })
}

func routeRowOf(j *job) routeRow {
	row, spec := routeRow{job: j.name}, j.current()
	if spec == nil || spec.Stopped {
		return row
	}
	row.claims = spec.RouteClaims()
	row.bytes = routeBytes(spec)
	for _, t := range spec.Tasks {
		for _, r := range t.Routes {
			row.routes = append(row.routes, api.JobRoute{Job: j.name, Task: t.Name, Route: r})
		}
		for _, e := range t.Exposes {
			row.ports = append(row.ports,
				api.IngressPort{Expose: e, UDP: t.IsUDP(e.Port), Service: api.ServiceName(j.name, t.Name)})
		}
	}
	return row
}

// indexRoutes updates a job's row, and reports whether it changed.
func (s *state) indexRoutes(j *job) bool {
	row := routeRowOf(j)
	old, existed := s.routes.Get(row)
	switch {
	case len(row.claims) > 0:
		s.routes.Set(row)
		return !reflect.DeepEqual(old, row)
	case existed:
		s.routes.Delete(row)
	}
	return existed
}

// Routes yields the routes of all jobs that are not stopped, ordered by job, task and pattern.
func (s *Snapshot) Routes() iter.Seq[api.JobRoute] {
	return func(yield func(api.JobRoute) bool) {
		s.routes.Scan(func(row routeRow) bool {
			for _, r := range row.routes {
				if !yield(r) {
					return false
				}
			}
			return true
		})
	}
}

// RoutedJobs yields the jobs that have a route or an exposed port, ordered by name.
func (s *Snapshot) RoutedJobs() iter.Seq[*api.Job] {
	return func(yield func(*api.Job) bool) {
		s.routes.Scan(func(row routeRow) bool { return yield(s.Job(row.job)) })
	}
}

// Ingress builds the list of all routes and exposed ports. The list's version is the index of TableRoutes, so callers
// can check for changes without rebuilding the list.
func (s *Snapshot) Ingress() *api.Ingress {
	out := &api.Ingress{Version: s.TableIndex(WatchKey{Table: TableRoutes}), UIHost: s.UIHost().Host}
	s.routes.Scan(func(row routeRow) bool {
		for _, r := range row.routes {
			route := api.IngressRoute{Route: r.Route}
			if r.Redirect == "" {
				route.Service = api.ServiceName(r.Job, r.Task)
			}
			out.Routes = append(out.Routes, route)
		}
		out.Ports = append(out.Ports, row.ports...)
		return true
	})
	return out
}
