package fsm

import (
	"cmp"
	"slices"
	"strings"

	"cube/api"
)

// withRestrictionsOf returns the tasks of the stable version, with the restrictions of the failed version's routes.
// Nobody has asked to lift those. If a route can't be kept and another one would get its visitors, lost is its pattern.
func (t *tables) withRestrictionsOf(stable, failed *api.Job) (tasks []*api.Task, lost string) {
	next := *stable
	next.Tasks = slices.Clone(stable.Tasks)
	for _, task := range failed.Tasks {
		for _, r := range task.Routes {
			if !r.Restricted() || restrictRoute(next.Tasks, &r) || !t.inherited(&r, stable) {
				continue
			}
			if !addRoute(next.Tasks, task.Name, r) || new(api.RouteClaimSet).Add(next.RouteClaims()...) != nil {
				return nil, r.Pattern()
			}
		}
	}
	return next.Tasks, ""
}

// restrictRoute copies r's restrictions to the route with the same pattern. It fails if there is none.
func restrictRoute(tasks []*api.Task, r *api.Route) (ok bool) {
	for i, task := range tasks {
		k := slices.IndexFunc(task.Routes, func(o api.Route) bool { return o.Host == r.Host && o.Path == r.Path })
		if k < 0 {
			continue
		}
		tasks[i] = new(*task)
		tasks[i].Routes = slices.Clone(task.Routes)
		same := &tasks[i].Routes[k]
		same.Password = cmp.Or(r.Password, same.Password)
		same.RateLimit = cmp.Or(r.RateLimit, same.RateLimit)
		if len(r.From) > 0 {
			same.From = r.From
		}
		return true
	}
	return false
}

// addRoute adds a route to the named task. It fails if the task or the route's port is missing.
func addRoute(tasks []*api.Task, name string, r api.Route) (ok bool) {
	for i, task := range tasks {
		if _, hasPort := task.Port(r.Port); task.Name == name && (hasPort || r.Port == "") {
			tasks[i] = new(*task)
			tasks[i].Routes = append(slices.Clone(task.Routes), r)
			slices.SortFunc(tasks[i].Routes, func(a, b api.Route) int { return cmp.Compare(a.Pattern(), b.Pattern()) })
			return true
		}
	}
	return false
}

// inherited reports whether a route of j, or of another job, would get requests of r if r were removed.
func (t *tables) inherited(r *api.Route, j *api.Job) (found bool) {
	inherits := func(c api.RouteClaim) bool {
		return c.Host != "" && (c.Host == api.WildcardFor(r.Host) && c.Host != r.Host ||
			strings.HasPrefix(r.Pattern(), c.Name+"/"))
	}
	t.routes.Scan(func(row routeRow) bool {
		found = row.job != j.Name && slices.ContainsFunc(row.claims, inherits)
		return !found
	})
	return found || slices.ContainsFunc(j.RouteClaims(), inherits)
}
