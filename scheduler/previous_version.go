package scheduler

import (
	"maps"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// This file decides which version fills an empty slot while the current one has failed, or has to wait.

// previousRequest returns the request for that version, or nil for the current one. r.waits must be set. After an
// automatic revert it returns nil, since the previous version is then the one that failed.
func (c *reconciler) previousRequest(r *request) *request {
	d := c.state.Deployment(c.job.Name)
	if d == nil || d.Automatic {
		return nil
	}
	// A migration can take long, and the old version has to keep serving until then.
	migrating := d.Before != 0 && c.job.WaitsForRelease(r.task.Name)
	blocked := d.IsBlocked(r.task.Name) || migrating
	if !blocked && !c.awaitsOneShot(r, d) {
		return nil
	}
	before := c.servingVersion(r, d)
	if before == nil && blocked {
		before = c.versionInUse(r)
	}
	if before == nil || before.Version == c.job.Version {
		return nil
	}
	return c.request(before, before.Task(r.task.Name))
}

// awaitsOneShot reports whether an update of the task waits for another one to complete, as for a Compose project's
// migration. A job that runs together needs all its tasks to start in order.
func (c *reconciler) awaitsOneShot(r *request, d *model.Deployment) bool {
	if !r.waits || !d.Status.Active() || c.job.Together {
		return false
	}
	return slices.ContainsFunc(r.task.DependsOn, func(dependency api.Dependency) bool {
		on := c.job.Task(dependency.Task)
		return c.job.MustComplete(on) && c.countReady(on, dependency) < c.job.CountOf(on)
	})
}

// servingVersion returns the stable version, or a later one if that has worked on the task's data. It returns nil if
// the task has no such version.
func (c *reconciler) servingVersion(r *request, d *model.Deployment) *api.Job {
	name, j := r.task.Name, c.state.StableVersion(c.job.Name)
	if j == nil || j.Stopped || j.Task(name) == nil || j.Slots(j.Task(name)) == 0 {
		return nil
	}
	if changed := c.job.LastDataChange(r.task); changed > j.Version {
		if r.task.Count > 1 {
			return nil // Only the slots know whose data it has touched.
		}
		j = c.state.JobVersion(c.job.Name, changed)
	}
	if j == nil || j.Task(name) == nil || (r.task.KeepsData() && !c.hasDataPasswords(j)) {
		return nil
	}
	isHeldUp := (r.waits && failed(d)) || c.job.WaitsForRelease(name)
	if !isHeldUp && api.RunsAlike(j.Task(name), r.task) {
		return c.job
	}
	return j
}

// hasDataPasswords reports whether an earlier version has the passwords that the job's databases have now.
func (c *reconciler) hasDataPasswords(earlier *api.Job) bool {
	had, has := earlier.SecretVersions(), c.job.SecretVersions()
	return !slices.ContainsFunc(c.job.DataPasswords, func(name string) bool { return had[name] != has[name] })
}

// versionInUse is for a task without a serving version. Among the older versions still in use, it picks the newest
// stable one, falling back to the newest with no failures. It returns nil if no version qualifies.
func (c *reconciler) versionInUse(r *request) *api.Job {
	failed := map[uint64]bool{} // for each older version, whether one of its instances failed
	for _, rows := range c.bySlot(r.task) {
		in := c.occupants(rows)
		if last := in.last(); c.outdated(r, last) {
			lastFailed := last.FailedPermanently() && last.Desired == api.DesiredRun
			failed[last.Version] = failed[last.Version] || lastFailed
		}
	}
	var before *api.Job
	for _, version := range slices.Sorted(maps.Keys(failed)) {
		j := c.state.JobVersion(c.job.Name, version)
		if j == nil || c.retiredSince(version, r.task.Name) {
			continue
		}
		foundStable := before != nil && before.Stable
		isFallback := !foundStable && !failed[version]
		if j.Stable || isFallback {
			before = j
		}
	}
	return before
}

// retiredSince reports whether a later stable version has had no instances of the task. The code of the given version
// is then obsolete, although its allocations may still be the last ones of their slots.
func (c *reconciler) retiredSince(version uint64, task string) bool {
	for later := version + 1; later < c.job.Version; later++ {
		j := c.state.JobVersion(c.job.Name, later)
		if j != nil && j.Stable && (j.Task(task) == nil || j.Slots(j.Task(task)) == 0) {
			return true
		}
	}
	return false
}

// ranCurrentVersion reports whether a slot has already run the current version. Such a slot must not go back to
// r.before, which would not see the new data. The slot's allocations may have been removed with their node, so a
// binding to a new volume also counts as proof. A task without data does go back once the deployment has failed.
func (c *reconciler) ranCurrentVersion(r *request, number uint32, last *model.AllocationRow) bool {
	hasData := r.task.KeepsData() || r.before.task.KeepsData()
	if !hasData && r.before.job.Stable && failed(c.state.Deployment(c.job.Name)) {
		return false
	}
	if last != nil && !c.outdated(r, last) {
		return true
	}
	if c.job.WaitsForRelease(r.task.Name) { // The release step may have created the binding, so it proves nothing.
		return false
	}
	before := r.before.task.ForSlot(number)
	for _, volume := range c.job.BoundVolumes(r.task.ForSlot(number)) {
		for b := range c.state.VolumeBindings(c.job.VolumeOwner(), volume) {
			ofSlot := b.Task == r.task.Name && b.Slot == number
			if ofSlot && !before.Uses(volume) {
				return true
			}
		}
	}
	return false
}

// previousAddsVolume reports whether the previous version would start on data in the slot that neither version asks
// for. That happens if the current version has more slots, and has dropped the data or lets the slots share it.
func (r *request) previousAddsVolume(number uint32) bool {
	if int(number) < r.before.job.CountOf(r.before.task) {
		return false
	}
	before, now := r.before.task.ForSlot(number), r.task.ForSlot(number)
	copied := func(v api.VolumeRequest) bool { return (v.Slot > 0 || !v.Own()) && !now.Uses(v.Source) }
	dropped := func(p api.HostPath) bool {
		return !slices.ContainsFunc(now.WrittenHostPaths(), func(o api.HostPath) bool { return o.Source == p.Source })
	}
	return slices.ContainsFunc(before.Volumes, copied) || slices.ContainsFunc(before.WrittenHostPaths(), dropped)
}

// fillInPrevious marks a vacant slot to be filled with the previous version. If that version has already failed in the
// slot, the reschedule policy applies. Once the reschedule attempts are exhausted, the current version is used instead.
func (c *reconciler) fillInPrevious(before *request, s *slot) {
	if c.state.Completed(c.job.Name, before.task.Name, before.job.Version, s.number) {
		if failed(c.state.Deployment(c.job.Name)) {
			s.state = slotIgnored // The current version must not try again by itself.
		}
		return // The previous version has already completed in this slot.
	}
	if s.last != nil && c.endedState(s.last, before.job.Version) == slotFailed {
		c.reschedule(before.task, s, slotPrevious)
		return
	}
	s.state = slotPrevious
}
