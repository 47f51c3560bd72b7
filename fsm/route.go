package fsm

import (
	"encoding/json"
	"iter"
	"reflect"
	"slices"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// routeRow holds the routes and exposed ports of a job's current version. Jobs without any have no row.
// The rows are derived from the job table, so they are not persisted in snapshots.
type routeRow struct {
	job    string
	routes []model.JobRoute
	ports  []model.IngressPort
	claims []api.RouteClaim
	bytes  int // see routeBytes

	scaledToZero []string         // tasks
	stopped      []model.JobRoute // replaces routes, ports and claims while the job is stopped
}

func (r *routeRow) empty() bool { return len(r.claims)+len(r.stopped) == 0 }

func newRoutes() rowtree.Tree[routeRow] {
	return rowtree.New(func(a, b *routeRow) bool { return a.job < b.job })
}

func routeRowOf(j *job) routeRow {
	row, spec := routeRow{job: j.name}, j.current()
	if spec == nil {
		return row
	}
	for _, t := range spec.Tasks {
		scaledToZero := spec.Slots(t) == 0
		if scaledToZero && len(t.Routes) > 0 {
			row.scaledToZero = append(row.scaledToZero, t.Name)
		}
		for _, r := range t.Routes {
			row.routes = append(row.routes,
				model.JobRoute{Job: j.name, Task: t.Name, Route: r, AuthService: r.Gateway().Service(spec)})
		}
		for _, e := range t.Exposes {
			row.ports = append(row.ports,
				model.IngressPort{Expose: e, UDP: t.IsUDP(e.Port), Service: api.ServiceName(j.name, t.Name)})
		}
	}
	if spec.Stopped {
		row = routeRow{job: j.name, stopped: row.routes}
		if slices.ContainsFunc(row.stopped, func(r model.JobRoute) bool { return r.Restricted() }) {
			row.bytes = routeBytes(spec) // Restrictions must reach the edges, so the job keeps its space.
		}
		return row
	}
	row.claims = spec.RouteClaims()
	row.bytes = routeBytes(spec)
	return row
}

// indexRoutes updates a job's row, and reports whether it changed.
func (s *state) indexRoutes(j *job) bool {
	row := routeRowOf(j)
	old, existed := s.routes.Get(row)
	switch {
	case !row.empty():
		s.routes.Set(row)
		return !reflect.DeepEqual(old, row)
	case existed:
		s.routes.Delete(row)
	}
	return existed
}

// Routes yields the routes of all jobs that are not stopped, ordered by job, task and pattern.
func (s *Snapshot) Routes() iter.Seq[model.JobRoute] {
	return func(yield func(model.JobRoute) bool) {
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

// ServesRoutes reports whether the edges serve the web UI, or a route of any job but the given ones.
func (s *Snapshot) ServesRoutes(except ...string) bool {
	found := s.UIHost().Host != ""
	s.routes.Scan(func(row routeRow) bool {
		if len(row.routes) > 0 && !slices.Contains(except, row.job) {
			found = true
		}
		return !found
	})
	return found
}

// RoutedJobs yields the jobs that have a route or an exposed port and are not stopped, ordered by name.
func (s *Snapshot) RoutedJobs() iter.Seq[*api.Job] {
	return func(yield func(*api.Job) bool) {
		s.routes.Scan(func(row routeRow) bool { return len(row.claims) == 0 || yield(s.Job(row.job)) })
	}
}

// Ingress builds the list of all routes and exposed ports. The list's version is the index of TableRoutes, so callers
// can check for changes without rebuilding the list.
func (s *Snapshot) Ingress() *model.Ingress {
	out := &model.Ingress{Version: s.TableIndex(WatchKey{Table: TableRoutes}), UIHost: s.UIHost().Host}
	s.routes.Scan(func(row routeRow) bool {
		for _, r := range row.routes {
			route := model.IngressRoute{Route: r.Route, Job: r.Job}
			if r.Auth != "" {
				route.AuthService = r.AuthService
				route.Task = r.Task
			}
			if r.Redirect == "" {
				route.Service = api.ServiceName(r.Job, r.Task)
				route.ScaledToZero = slices.Contains(row.scaledToZero, r.Task)
			}
			out.Routes = append(out.Routes, route)
		}
		out.Ports = append(out.Ports, row.ports...)
		for _, m := range s.jobs.get(row.job).maintenance {
			out.Maintenance = append(out.Maintenance,
				model.IngressMaintenance{Job: row.job, Host: m.Host, Page: m.Page})
		}
		return true
	})
	for _, r := range s.StoppedRoutes() {
		out.Routes = append(out.Routes, model.IngressRoute{Route: r.Route, Job: r.Job, Stopped: true})
	}
	return out
}

// CheckRoutes verifies that the jobs can claim their routes and exposed ports if they are submitted together. A job may
// claim a route or port that another job in the same submission releases. The error wraps an *api.RouteError, which may
// reveal the name of a job in another namespace.
func (t *tables) CheckRoutes(jobs ...*api.Job) (err error) {
	var wanted api.RouteClaimSet
	submitted, changed := map[string]bool{}, false
	for _, j := range jobs {
		claims := j.RouteClaims()
		held, _ := t.routes.Get(routeRow{job: j.Name})
		if err := t.checkAllowedHosts(claims, held.claims); err != nil {
			return api.Errorf(api.CodeForbidden, "%w", err)
		}
		if err := t.checkUIHost(claims); err != nil {
			return api.Errorf(api.CodeConflict, "%w", err)
		}
		if err := wanted.Add(claims...); err != nil {
			return api.Errorf(api.CodeConflict, "%w", err)
		}
		submitted[j.Name] = true
		if len(claims) > 0 && !slices.Equal(claims, held.claims) {
			changed = true
		}
	}
	if err := t.checkRouteSize(jobs); err != nil {
		return api.Errorf(api.CodeConflict, "%w", err)
	}
	if err := t.checkStaticPorts(jobs); err != nil {
		return api.Errorf(api.CodeConflict, "%w", err)
	}
	if !changed {
		return nil
	}
	if err := t.checkHostOwners(jobs, &wanted); err != nil {
		return api.Errorf(api.CodeConflict, "%w", err)
	}
	t.routes.Scan(func(row routeRow) bool {
		for _, held := range row.claims {
			if c, found := wanted.Conflict(held); found && !submitted[row.job] {
				err = api.Errorf(api.CodeConflict, "%w", c.ConflictWith(held))
				return false
			}
		}
		return true
	})
	return err
}

// checkAllowedHosts checks new routes against the namespace's allowed hosts. A job's existing routes are exempt, so
// that tightening the restriction never blocks an update or a rollback.
func (t *tables) checkAllowedHosts(claims, held []api.RouteClaim) error {
	for _, c := range claims {
		limits, _ := t.quotas.get(api.RootNamespaceOf(c.Job))
		err := limits.Quota.CheckClaim(c)
		if err != nil && !slices.ContainsFunc(held, func(h api.RouteClaim) bool { return h.Name == c.Name }) {
			return err
		}
	}
	return nil
}

// Edges receive all routes in one message. If the message became too large to send, they would stop receiving updates
// altogether.
const maxRouteBytes = 16 << 20

// routeBytes estimates how many bytes a job adds to the encoded model.Ingress.
func routeBytes(j *api.Job) (n int) {
	const overhead = len(`,"UDP":true,"Service":"","Job":""`)
	for _, t := range j.Tasks {
		if count := len(t.Routes) + len(t.Exposes); count > 0 {
			encoded, _ := json.Marshal([]any{t.Routes, t.Exposes}) // cannot fail for a valid job
			n += len(encoded) + count*(overhead+len(j.Name)+len(api.ServiceName(j.Name, t.Name)))
		}
		for _, r := range t.Routes {
			if r.Auth != "" {
				n += len(`,"AuthService":"","Task":""`) + len(r.Gateway().Service(j)) + len(t.Name)
			}
		}
	}
	return n
}

func (t *tables) checkRouteSize(jobs []*api.Job) error {
	var grown []*api.Job
	total := 0
	for _, j := range jobs {
		held, _ := t.routes.Get(routeRow{job: j.Name})
		more := routeBytes(j) - held.bytes
		total += more
		if more > 0 {
			grown = append(grown, j)
		}
	}
	if len(grown) == 0 {
		return nil
	}
	t.routes.Scan(func(row routeRow) bool {
		total += row.bytes
		return true
	})
	if total > maxRouteBytes {
		return grown[0].RouteClaims()[0].Errorf("exceeds the size limit for routes (%d MiB in total). Remove unused routes or long headers", maxRouteBytes>>20)
	}
	return nil
}
