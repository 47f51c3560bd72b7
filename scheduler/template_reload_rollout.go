package scheduler

import "cube/api"

// A reload is an in-place update that changes the files of a running instance (see api.NeedsReload). The instance is
// considered outdated until the rolling update reaches its slot. After that, it counts as starting until the node
// confirms that it is still healthy.

// needsReload reports whether an in-place update would change the instance's files. It is always false for batch jobs,
// which have no health status to wait for. The result is cached per version.
func (c *reconciler) needsReload(r *request, row *api.AllocationRow) bool {
	if c.job.Type.Completes() {
		return false
	}
	needs, known := r.needsReload[row.Version]
	if !known {
		needs = api.NeedsReload(c.state.JobVersion(c.job.Name, row.Version).Task(r.task.Name), r.task)
		set(&r.needsReload, row.Version, needs)
	}
	return needs
}

// defersReload reports whether an in-place update must be deferred to the rolling update. A disconnected instance is
// updated immediately, because the deployment could not finish otherwise.
func (c *reconciler) defersReload(r *request, row *api.AllocationRow) bool {
	return !c.options.ReloadAtOnce && c.needsReload(r, row) &&
		(!row.Disconnected || c.state.Deployment(c.job.Name).OnHold(r.task.Name))
}

// reload reloads the instances in the given slots. It returns the slots whose instances must be replaced instead.
func (c *reconciler) reload(r *request, slots []slot, next []int) (rest []int) {
	for _, i := range next {
		switch s := &slots[i]; {
		case !r.awaitsReload[s.last.ID]:
			rest = append(rest, i)
		case c.takeBudget():
			c.result.InPlace = append(c.result.InPlace, s.last.ID)
			s.last.Version = c.job.Version
			s.last.Reloading = true
			s.state = slotStarting
		}
	}
	return rest
}
