package fsm

import (
	"cmp"
	"slices"
	"strings"

	"cube/api"
)

// keepRestrictions gives the target the restrictions of the current version's routes. If that is impossible, it returns
// the pattern of a route that would be opened.
func (t *tables) keepRestrictions(j *RevertedJob, plan *RevertPlan) (lost string) {
	tasks, lost := t.withRestrictionsOf(j.Target, j.Current)
	lost = cmp.Or(lost, plan.takenPrivateRoute(j.Target))
	if lost != "" {
		return lost
	}
	earlier := *j.Target
	j.Target.Tasks = tasks
	j.KeptRestrictions = !api.SpecEqual(&earlier, j.Target)
	return ""
}

// withRestrictionsOf returns the tasks of the stable version, with the restrictions of the failed version's routes.
// Nobody has asked to lift those restrictions. If a restricted route can't be kept, another route may get its visitors.
// lost is then the pattern of the restricted route.
func (t *tables) withRestrictionsOf(stable, failed *api.Job) (tasks []*api.Task, lost string) {
	next := *stable
	next.Tasks = slices.Clone(stable.Tasks)
	has := map[string]bool{}
	for i, task := range next.Tasks {
		next.Tasks[i] = new(*task)
		next.Tasks[i].Routes = slices.Clone(task.Routes)
		for k := range task.Routes {
			r := &next.Tasks[i].Routes[k]
			restrictLike(r, failed.RouteServing(r))
			has[r.Pattern()] = true
		}
	}
	for _, task := range failed.Tasks {
		for _, r := range task.Routes {
			if !r.Restricted() || has[r.Pattern()] {
				continue
			}
			if !t.hasFallbackRoute(&r, stable) {
				continue // No other route would get its visitors.
			}
			added := addRoute(next.Tasks, task.Name, r)
			if !added && r.Private() { // If only a rate limit is lost, revert anyway, or the site would stay down.
				return nil, r.Pattern()
			}
			var claims api.RouteClaimSet
			conflict := claims.Add(next.RouteClaims()...)
			if conflict != nil {
				return nil, r.Pattern()
			}
		}
	}
	return next.Tasks, ""
}

func restrictLike(r *api.Route, model api.Route) {
	r.Password = cmp.Or(model.Password, r.Password)
	r.RateLimit = cmp.Or(model.RateLimit, r.RateLimit)
	if model.Auth != "" {
		r.Auth = model.Auth
		// The stable version still trusts its own headers, so visitors must not be able to send those.
		r.AuthHeaders = slices.Clone(r.AuthHeaders)
		for _, name := range model.AuthHeaders {
			if !slices.ContainsFunc(r.AuthHeaders, func(own string) bool { return strings.EqualFold(own, name) }) {
				r.AuthHeaders = append(r.AuthHeaders, name)
			}
		}
	}
	if len(model.From) > 0 {
		r.From = model.From
	}
}

// addRoute adds a route to the named task. It fails if the task or the route's port is missing.
func addRoute(tasks []*api.Task, name string, r api.Route) (ok bool) {
	for i, task := range tasks {
		if task.Name != name {
			continue
		}
		if _, hasPort := task.Port(r.Port); hasPort || r.Port == "" {
			tasks[i] = new(*task)
			tasks[i].Routes = append(slices.Clone(task.Routes), r)
			slices.SortFunc(tasks[i].Routes, func(a, b api.Route) int { return cmp.Compare(a.Pattern(), b.Pattern()) })
			return true
		}
	}
	return false
}

// hasFallbackRoute reports whether a route of j, or of another job, would get requests of r if r were removed.
func (t *tables) hasFallbackRoute(r *api.Route, j *api.Job) (found bool) {
	inherits := func(c api.RouteClaim) bool {
		if c.Host == "" {
			return false
		}
		byWildcard := c.Host == api.WildcardFor(r.Host) && c.Host != r.Host
		return byWildcard || strings.HasPrefix(r.Pattern(), c.Name+"/")
	}
	t.routes.Scan(func(row routeRow) bool {
		found = row.job != j.Name && slices.ContainsFunc(row.claims, inherits)
		return !found
	})
	return found || slices.ContainsFunc(j.RouteClaims(), inherits)
}
