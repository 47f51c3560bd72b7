package scheduler

import "cube/api"

// updateInPlace updates instances from older job versions to the current version without restarting them. An instance
// qualifies if its configuration is unchanged and it can stay on its node. The rest must be replaced. This function
// only records which instances need a reload. The rolling update performs the reloads.
func (c *reconciler) updateInPlace(r *request) {
	for _, rows := range c.heldSlots(r.task) {
		for i := range rows {
			row := &rows[i]
			switch {
			case !row.Wanted():
				continue
			case row.Version == c.job.Version:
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
func (c *reconciler) unchanged(r *request, row *api.AllocationRow) bool {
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
	return same && !c.job.AwaitsRelease(row.Task) && !c.job.Renews(row.Task, row.Slot, row.Version)
}
