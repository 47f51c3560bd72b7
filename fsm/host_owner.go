package fsm

import (
	"slices"

	"cube/api"
)

// checkHostOwners refuses a host that belongs to another namespace. A namespace keeps a host for a stopped job, for a
// rollback, or because an administrator has assigned it. wanted has all claims that the submitted jobs will have.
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
	var added api.RouteClaimSet
	for _, j := range jobs {
		for _, c := range t.claimsForRollback(t.jobs.get(j.Name)) {
			used[use{j.Namespace(), c.Host}] = true
		}
		for _, c := range j.RouteClaims() {
			// Skip the hosts that the namespace already uses. Assigning a host elsewhere doesn't remove existing
			// routes, so it must not block their update or rollback.
			if c.Host == "" || used[use{j.Namespace(), c.Host}] {
				continue
			}
			if err := t.checkAssigned(c); err != nil {
				return err
			}
			_ = added.Add(c) // It is part of wanted, which has no conflicts.
		}
	}
	return t.checkRollbacks(jobs, &added)
}

// checkRollbacks refuses a host that a job of another namespace, other than the given ones, needs for a rollback.
func (t *tables) checkRollbacks(jobs []*api.Job, added *api.RouteClaimSet) error {
	for _, row := range t.jobs.all() {
		for _, held := range t.claimsForRollback(row) {
			c, found := added.SharedHost(held)
			if found && !slices.ContainsFunc(jobs, func(j *api.Job) bool { return j.Name == row.name }) {
				return c.ConflictWithRollback(held)
			}
		}
	}
	return nil
}

// claimsForRollback returns the claims of a job's last stable version, until a later deployment has succeeded.
func (t *tables) claimsForRollback(j *job) []api.RouteClaim {
	if j.current() == nil {
		return nil
	}
	stable := slices.IndexFunc(j.versions, func(v version) bool { return v.job.Stable })
	if stable <= 0 {
		return nil
	}
	if d := t.deployments.Newest(j.name); d == nil || d.Status == api.DeploymentSuccessful {
		return nil
	}
	return j.versions[stable].job.RouteClaims()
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
