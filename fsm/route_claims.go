package fsm

import (
	"cmp"
	"slices"

	"cube/api"
)

// CheckRoutes returns an error unless the jobs can claim their routes and exposed ports when submitted together. One
// job may claim a route or port that another releases. The error wraps an *api.RouteError, which can name a job in
// another namespace.
func (t *tables) CheckRoutes(jobs ...*api.Job) (err error) {
	var wanted api.RouteClaimSet
	submitted, changed := map[string]bool{}, false
	for _, j := range jobs {
		claims := j.RouteClaims()
		held, _ := t.routes.Get(routeRow{job: j.Name})
		if err := t.checkAllowedHosts(claims, held.claims); err != nil {
			return api.Errorf(api.CodeForbidden, "%w", err)
		}
		if err := cmp.Or(t.checkUIHost(claims), wanted.Add(claims...)); err != nil {
			return api.Errorf(api.CodeConflict, "%w", err)
		}
		submitted[j.Name] = true
		changed = changed || len(claims) > 0 && !slices.Equal(claims, held.claims)
	}
	if err := t.checkRouteSize(jobs); err != nil {
		return api.Errorf(api.CodeConflict, "%w", err)
	}
	if !changed {
		return nil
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

// checkAllowedHosts applies the namespace's host limit to new routes. A job keeps the routes that it already has, so
// that a stricter limit never blocks an update or a rollback.
func (t *tables) checkAllowedHosts(claims, held []api.RouteClaim) error {
	for _, c := range claims {
		limits, _ := t.quotas.get(api.NamespaceOf(c.Job))
		err := limits.Quota.CheckClaim(c)
		if err != nil && !slices.ContainsFunc(held, func(h api.RouteClaim) bool { return h.Name == c.Name }) {
			return err
		}
	}
	return nil
}
