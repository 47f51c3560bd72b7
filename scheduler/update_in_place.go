package scheduler

import (
	"cube/api"
	"cube/internal/model"
)

// updateInPlace updates instances from older job versions to the current version without restarting them. An instance
// qualifies if its configuration is unchanged and it can stay on its node. The rest must be replaced. This function
// only records which instances need a reload. The rolling update performs the reloads.
func (c *reconciler) updateInPlace(r *request) {
	for _, rows := range c.heldSlots(r.task) {
		for i := range rows {
			row := &rows[i]
			if !row.Wanted() {
				continue
			}
			if row.Version == c.job.Version {
				r.markKept(row.NodeOrdinal)
				continue
			}
			switch {
			case !c.unchanged(r, row) || !r.canStayOn(row.NodeOrdinal):
				continue
			case c.defersReload(r, row):
				set(&r.awaitsReload, row.ID, true)
			case !c.takeBudget():
				continue
			default:
				c.result.InPlace = append(c.result.InPlace, row.ID)
				row.Version = c.job.Version // This only modifies our copy of the row.
			}
			r.markKept(row.NodeOrdinal)
		}
	}
}

// unchanged reports whether an instance from an older job version can be kept, meaning that its program and settings
// match the current version and neither a restart nor a release step is pending. The comparison is expensive, so the
// result is cached per version.
func (c *reconciler) unchanged(r *request, row *model.AllocationRow) bool {
	same, known := r.unchanged[row.Version]
	if !known {
		if old := c.state.JobVersion(c.job.Name, row.Version); old != nil {
			before := old.Task(r.task.Name)
			same = before != nil && api.SameInstance(before, r.task)
		}
		if r.unchanged == nil {
			r.unchanged = map[uint64]bool{}
		}
		r.unchanged[row.Version] = same
	}
	return same && c.job.AwaitedRelease(row.Task) == "" && !c.job.Renews(row.Task, row.Slot, row.Version)
}

// A reload is an in-place update that changes the files of a running instance (see api.NeedsReload). The instance is
// considered outdated until the rolling update reaches its slot. After that, it counts as starting until the node
// confirms that it is still healthy.

// needsReload reports whether an in-place update would change the instance's files. It is always false for batch jobs,
// which have no health status to wait for. The result is cached per version.
func (c *reconciler) needsReload(r *request, row *model.AllocationRow) bool {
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
func (c *reconciler) defersReload(r *request, row *model.AllocationRow) bool {
	if c.options.ReloadAtOnce || !c.needsReload(r, row) {
		return false
	}
	return !row.Disconnected || c.state.Deployment(c.job.Name).IsBlocked(r.task.Name)
}

// reload reloads the instances in the given slots. It returns the slots whose instances must be replaced instead.
func (c *reconciler) reload(r *request, slots []slot, next []int) (rest []int) {
	for _, i := range next {
		s := &slots[i]
		switch {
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
