package scheduler

import (
	"maps"
	"slices"

	"cube/api"
)

// previous returns the request used to replace missing instances while the deployment is on hold. Among the older
// versions still in use, it picks the newest stable one, falling back to the newest with no failures. It returns nil if
// no version qualifies. It also returns nil after an automatic revert, since the previous version is then the one that
// failed.
func (c *reconciler) previous(r *request) *request {
	d := c.state.Deployment(c.job.Name)
	// A migration can take long, and the old version has to keep serving until then.
	migrating := d != nil && d.Before != 0 && c.heldByRelease(r.task)
	if !d.OnHold(r.task.Name) && !migrating || d.Automatic {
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

// fillInPrevious marks a vacant slot to be filled with the previous version. If that version has already failed in the
// slot, the reschedule policy applies. Once the reschedule attempts are exhausted, the current version is used instead.
func (c *reconciler) fillInPrevious(before *request, s *slot) {
	if s.last != nil && c.endedState(s.last, before.job.Version) == slotFailed {
		c.reschedule(before.task, s, slotPrevious)
		return
	}
	s.state = slotPrevious
}

// outdated reports whether the instance is from an older job version and its task has since changed. row may be nil.
func (c *reconciler) outdated(r *request, row *api.AllocationRow) bool {
	return row != nil && row.Version != c.job.Version && (!c.unchanged(r, row) || c.needsReload(r, row))
}
