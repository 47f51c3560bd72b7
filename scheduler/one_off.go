package scheduler

import (
	"slices"
	"time"

	"cube/api"
)

// oneOff reconciles a one-off job. It gets a single allocation, which is not replaced however it ends.
func (c *reconciler) oneOff() {
	t := c.job.Tasks[0]
	giveUp := c.job.SubmittedAt.Add(api.ConsolePlacementTimeout)
	switch {
	case len(c.rows) > 0:
		c.stopUnwanted()
		c.stopSurplus(newRequest(c.view, c.job, t))
	case c.job.IsConsole() && giveUp.UnixNano() <= c.options.Now:
		c.report(api.ReasonConsoleNotPlaced, api.ConsolePlacementTimeout)
	default:
		c.task(t)
		if c.job.IsConsole() && len(c.result.Placements) == 0 {
			c.wake(giveUp)
		}
	}
}

// borrowerRecheck is how often a job looks whether it has its volumes back. It notices at once if the borrower's
// container exits, because that frees resources. The timer is for borrowers that never get a container.
const borrowerRecheck = 10 * time.Second

// borrowers returns the one-off jobs that write to the volumes of the task's slots.
func (c *reconciler) borrowers(t *api.Task) (jobs []*api.Job) {
	if len(t.Volumes) == 0 {
		return nil
	}
	for _, run := range c.state.OneOffs(c.job.Name) {
		if run.Active && run.Job.OneOff.Exclusive && run.Task() == t.Name {
			jobs = append(jobs, run.Job)
		}
	}
	return jobs
}

// stopForBorrowers stops the instances whose volumes a one-off job needs. An instance keeps running as long as
// the borrower could not start in its place.
func (c *reconciler) stopForBorrowers(t *api.Task, borrowers []*api.Job) {
	for _, j := range borrowers {
		instance := api.InstanceName(c.job.Name, t.Name, j.OneOff.Slot)
		why := api.NewReason(api.ReasonVolumesLent, instance, j.Name)
		for i := range c.rows {
			switch row := &c.rows[i]; {
			case row.Task != t.Name || row.Slot != j.OneOff.Slot || !row.Wanted():
			case c.fitsInPlaceOf(j, row):
				c.stop(row, why)
			default:
				why = api.NewReason(api.ReasonVolumesKept, instance, j.Name)
			}
		}
		c.addNote(t, why)
		c.result.Status = api.EvalBlocked
		c.wake(time.Unix(0, c.options.Now).Add(borrowerRecheck))
	}
}

// fitsInPlaceOf reports whether a one-off job could be placed once the instance has stopped.
func (c *reconciler) fitsInPlaceOf(j *api.Job, row *api.AllocationRow) bool {
	r := newRequest(c.view, j, j.Tasks[0])
	quota := quotaWithout(c.quota, row)
	return quota.Fits(r.task.Reserved()) && r.forSlot(0).canReplace(row)
}

// keepEmpty keeps the borrowers' slots from being filled.
func keepEmpty(slots []slot, borrowers []*api.Job) {
	for _, j := range borrowers {
		i := slices.IndexFunc(slots, func(s slot) bool { return s.number == j.OneOff.Slot })
		if i >= 0 && slots[i].state <= slotPrevious {
			slots[i].state = slotStopping
			if slots[i].last == nil {
				slots[i].state = slotIgnored
			}
		}
	}
}

// awaitRelease returns a task's wait for a release step. It is the zero value if there is nothing to wait for.
func (c *reconciler) awaitRelease(task string) wait {
	owner := c.releaseFor(task)
	switch {
	case owner == "":
		return wait{}
	case failed(c.state.Deployment(c.job.Name)):
		return wait{failed: true, reason: api.NewReason(api.ReasonNotReleased, owner)}
	}
	return wait{reason: api.NewReason(api.ReasonAwaitRelease, owner)}
}

// heldByRelease reports whether the task's update waits for a release step, or that of a dependency does.
func (c *reconciler) heldByRelease(t *api.Task) bool {
	return len(c.job.Unreleased) > 0 && slices.ContainsFunc(withDependencies(c.job, t.Name), func(task string) bool {
		return c.releaseFor(task) != ""
	})
}

// releaseFor returns the task whose release step has to succeed before the given task is updated, or "". A task that
// moves to the same image as one with a step has the same code, so it must not meet the old schema either. That doesn't
// apply to tasks that a step waits for in turn.
func (c *reconciler) releaseFor(task string) string {
	if c.job.AwaitsRelease(task) {
		return task
	}
	t := c.job.Task(task)
	i := slices.IndexFunc(c.job.Unreleased, func(name string) bool { return api.SameCode(c.job.Task(name), t) })
	if i < 0 || !c.changesImage(t) || slices.Contains(withDependencies(c.job, c.job.Unreleased...), task) {
		return ""
	}
	return c.job.Unreleased[i]
}

// changesImage reports whether the deployment replaces instances of the task that have another image.
func (c *reconciler) changesImage(t *api.Task) bool {
	if d := c.state.Deployment(c.job.Name); d == nil || d.Before == 0 {
		return false
	}
	for _, rows := range c.heldSlots(t) {
		in := c.occupants(rows)
		old := c.state.JobVersion(c.job.Name, in.last().Version)
		if old != nil && !api.SameCode(old.Task(t.Name), t) {
			return true
		}
	}
	return false
}

// withDependencies returns the tasks, and all tasks that they depend on directly or indirectly.
func withDependencies(j *api.Job, tasks ...string) []string {
	all := slices.Clone(tasks)
	for i := 0; i < len(all); i++ {
		for _, d := range j.Task(all[i]).DependsOn {
			if !slices.Contains(all, d.Task) {
				all = append(all, d.Task)
			}
		}
	}
	return all
}
