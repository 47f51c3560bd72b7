package scheduler

import "cube/api"

// updateInPlace updates instances of older versions to the current version without a restart. This is possible if the
// instances themselves do not change and may stay on their nodes. All other instances of older versions have to be
// replaced.
func (c *reconciler) updateInPlace(r *request) {
	for _, rows := range c.heldSlots(r.task) {
		for i := range rows {
			row := &rows[i]
			if !row.Wanted() {
				continue
			}
			if row.Version != c.job.Version {
				if !c.unchanged(r, row) || !r.canStayOn(row.NodeOrdinal) || !c.takeBudget() {
					continue
				}
				c.result.InPlace = append(c.result.InPlace, row.ID)
				row.Version = c.job.Version // only changes our copy of the row
			}
			r.markKept(row.NodeOrdinal)
		}
	}
}

// unchanged reports whether an instance of an older version can be kept. This is the case if its program and settings
// are the same in the current version, and no restart was requested. The comparison is expensive, so its result is
// cached for each version.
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
	return same && !c.job.Renews(row.Task, row.Slot, row.Version)
}
