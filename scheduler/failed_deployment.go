package scheduler

import (
	"maps"
	"slices"

	"cube/api"
)

// previous returns the task in the version that is used to replace missing instances while the deployment is held back.
// This is the newest stable version among those that the task's instances have. If none is stable, it is the newest
// version without a failed instance. previous returns nil if there is no such version. It also returns nil after an
// automatic rollback, because the previous version is then the one that failed.
func (c *reconciler) previous(r *request) *request {
	d := c.state.Deployment(c.job.Name)
	if !d.OnHold(r.task.Name) || d.Automatic {
		return nil
	}
	failed := map[uint64]bool{} // for each older version, whether one of its instances failed
	for _, rows := range c.bySlot(r.task) {
		in := c.occupants(rows)
		if last := in.last(); c.outdated(r, last) {
			failed[last.Version] = failed[last.Version] || last.FailedPermanently() && last.Desired == api.DesiredRun
		}
	}
	var before *api.Job
	for _, version := range slices.Sorted(maps.Keys(failed)) {
		j := c.state.JobVersion(c.job.Name, version)
		if j != nil && (j.Stable || !failed[version]) && (before == nil || j.Stable || !before.Stable) {
			before = j
		}
	}
	if before == nil {
		return nil
	}
	return newRequest(c.view, before, before.Task(r.task.Name))
}

// fillInPrevious marks a vacant slot to be filled in the previous version. If the slot's last instance failed in that
// version, the task's reschedule policy applies. After the last attempt, the slot is filled in the current version.
func (c *reconciler) fillInPrevious(before *request, s *slot) {
	if s.last != nil && c.endedState(s.last, before.job.Version) == slotFailed {
		c.reschedule(before.task, s, slotPrevious)
		return
	}
	s.state = slotPrevious
}

// outdated reports whether an instance has an older version that differs from the current one. row can be nil.
func (c *reconciler) outdated(r *request, row *api.AllocationRow) bool {
	return row != nil && row.Version != c.job.Version && !c.unchanged(r, row)
}
