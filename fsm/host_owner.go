package fsm

import (
	"slices"

	"cube/api"
)

// checkHostOwners refuses a host that a stopped job of another namespace has, or that an administrator has assigned to
// another namespace. wanted has the claims of the jobs, which give up all others.
func (t *tables) checkHostOwners(jobs []*api.Job, wanted *api.RouteClaimSet) error {
	type use struct{ namespace, host string }
	used := map[use]bool{}
	for _, row := range t.routes.Items() {
		for _, r := range slices.Concat(row.routes, row.stopped) {
			used[use{api.NamespaceOf(r.Job), r.Host}] = true
		}
		for _, r := range row.stopped {
			held := api.RouteClaim{Job: r.Job, Host: r.Host}
			c, found := wanted.SharedHost(held)
			if found && !slices.ContainsFunc(jobs, func(j *api.Job) bool { return j.Name == r.Job }) {
				return c.ConflictWithStopped(held)
			}
		}
	}
	for _, j := range jobs {
		for _, c := range j.RouteClaims() {
			// An assignment ends no route, so it must not block an update or a rollback either.
			if c.Host == "" || used[use{j.Namespace(), c.Host}] {
				continue
			}
			if err := t.checkAssigned(c); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkAssigned refuses a claim that matches a host which is more narrowly assigned to another namespace.
func (t *tables) checkAssigned(c api.RouteClaim) error {
	own, _ := t.quotas.get(api.RootNamespaceOf(c.Job))
	for _, other := range t.quotas.all() {
		if host := other.Quota.ReservedFrom(own.Quota, c.Host); host != "" {
			return c.ConflictWithAssigned(host, other.Namespace)
		}
	}
	return nil
}
