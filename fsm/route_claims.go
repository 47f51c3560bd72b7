package fsm

import (
	"cmp"
	"slices"

	"cube/api"
)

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

// checkAllowedHosts checks new routes against the namespace's allowed hosts. A job's existing routes are exempt, so
// that tightening the restriction never blocks an update or a rollback.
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
