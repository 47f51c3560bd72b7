package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func (c *reconciler) stopAll() {
	by := ""
	if c.job != nil { // the job may have been purged
		by = c.job.StoppedBy
	}
	c.stopInOrder(func(string) bool { return true }, reason.StoppedWithJob.New(by))
}

// stopUnwanted stops all instances that the job no longer needs. It is the first step in reconciliation.
func (c *reconciler) stopUnwanted() {
	removed := false
	for i := range c.rows {
		row := &c.rows[i]
		if t := c.job.Task(row.Task); t == nil {
			removed = true
		} else if int64(row.Slot) >= int64(c.job.Slots(t)) {
			c.stop(row, c.whyScaledDown(t))
		} else if n := c.evicting(row); n != nil && n.Drain.Stage != api.DrainMoving {
			c.stop(row, n.Drain.Reason(n.Name))
		} else if slices.Contains(c.toReplace, row.ID) {
			c.stop(row, reason.ReplacementRequested.New(c.by))
		}
	}
	if removed {
		c.stopRemoved()
	}
}

// stopSurplus stops redundant instances, such as duplicates after a reconnect and superseded replacements. It must run
// before updates and drains.
func (c *reconciler) stopSurplus(r *request) {
	for number, rows := range c.heldSlots(r.task) {
		in := c.occupants(rows)
		h, successor := in.holder, in.successor
		if h == nil {
			continue
		}
		otherCompleted := in.ended != nil && in.ended.Phase == api.PhaseComplete
		mayHaveCompleted := h.Replaces != 0 || otherCompleted
		if mayHaveCompleted && c.completed(r.task, number) {
			c.stop(h, reason.CompletedBefore.New()) // another instance in this slot has completed
			continue
		}
		if c.disconnected(h) {
			c.stopDisconnected(r, h, successor)
			continue
		}
		if successor == nil {
			continue
		}
		switch {
		case successor.Disconnected:
			c.stop(successor, reason.NeverTookOver.New())
		case c.reconnected(r, h, successor):
			c.reconnect(r, h, successor)
		case successor.Version != c.job.Version && !c.movedAtOldVersion(r, h, successor):
			c.stop(successor, reason.Overtaken.New(c.job.Version))
		}
	}
}

// renameRecheck is how long to wait before rechecking a renamed task that is still starting. The timer exists only to
// keep the evaluation open. Any change in health triggers an earlier recheck.
const renameRecheck = time.Hour

// stopRemoved stops the instances of tasks that are no longer in the job. If a task with routes was only renamed, its
// old instances keep serving the routes until all new instances are healthy.
func (c *reconciler) stopRemoved() {
	why := reason.TaskRemoved.New()
	kept := map[string]bool{}
	for i := range c.rows {
		row := &c.rows[i]
		if !row.Wanted() || c.job.Task(row.Task) != nil {
			continue
		}
		if _, known := kept[row.Task]; !known {
			kept[row.Task] = c.awaitsRenamed(row) || c.outlastsRelease(row)
		}
		if !kept[row.Task] {
			continue
		}
		nodeGone := row.NodeOrdinal < 0 || c.down(row)
		if nodeGone || c.stopsNow(row) {
			c.stop(row, why)
		} else {
			c.wake(time.Unix(0, c.options.Now).Add(renameRecheck))
		}
	}
	c.stopInOrder(func(task string) bool { return c.job.Task(task) == nil && !kept[task] }, why)
}

// outlastsRelease reports whether an instance of a removed task keeps serving until a pending release step succeeds. An
// instance that holds something exclusive, such as a volume, stops at once. The new version may need that volume.
func (c *reconciler) outlastsRelease(old *model.AllocationRow) bool {
	if !c.job.AwaitsAnyRelease() {
		return false
	}
	j := c.state.JobVersion(old.Job, old.Version)
	return j != nil && j.Task(old.Task).StopsFirst(j.Type) == ""
}

// awaitsRenamed reports whether the instance's task has been renamed and the new task is not healthy yet.
func (c *reconciler) awaitsRenamed(old *model.AllocationRow) bool {
	t := c.state.JobVersion(old.Job, old.Version).RenamedIn(c.job, old.Task)
	if t == nil || t.StopsFirst(c.job.Type) != "" {
		return false
	}
	var counts api.EndpointCounts
	for i := range c.rows {
		if c.rows[i].Task == t.Name {
			model.CountEndpoint(&counts, &c.rows[i])
			if c.rows[i].Standby() {
				counts.Healthy++
			}
		}
	}
	return counts.Healthy < t.Count
}

// whyReplaced returns the reason for replacing an outdated instance. The reason identifies the current job version and
// who or what created that version.
func (c *reconciler) whyReplaced() api.Reason {
	by, origin := c.job.SubmittedBy, c.job.Origin
	if c.job.IsRestart() {
		return reason.RestartRequested.New(by)
	}
	if version, failed, _, ok := reason.RolledBack.Parse(origin); ok {
		// Omit the details of the rollback, since they are recorded in the deployment.
		by, origin = "", reason.RolledBack.New(version, failed, "")
	}
	return reason.Replaced.New(c.job.Version, by, origin)
}

// whyScaledDown returns the reason for stopping instances after a task's count was reduced.
func (c *reconciler) whyScaledDown(t *api.Task) api.Reason {
	by := c.job.SubmittedBy
	if s := c.job.Scaled; s != nil {
		if task, _, _, _, ok := reason.Scaled.Parse(s.What); ok && task == t.Name {
			by = s.By
		}
	}
	return reason.CountReduced.New(by)
}
