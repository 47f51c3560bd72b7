package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// oneOff reconciles a one-off job. Its allocation is only replaced if its node was denied an image, so that it has
// never started.
func (c *reconciler) oneOff() {
	t := c.job.Tasks[0]
	giveUp := c.job.SubmittedAt.Add(model.ConsolePlacementTimeout)
	placed := slices.ContainsFunc(c.rows, func(row model.AllocationRow) bool {
		return row.Live() || !row.HandedOver()
	})
	switch {
	case placed:
		c.stopUnwanted()
		r := newRequest(c.view, c.job, t)
		c.stopSurplus(r)
		if !c.job.Together {
			c.handOver(r)
		}
	case c.job.IsConsole() && giveUp.UnixNano() <= c.options.Now:
		c.report(reason.ConsoleNotPlaced.New(model.ConsolePlacementTimeout))
	default:
		c.whole = c.findWholeJob()
		c.task(t)
		if c.job.IsConsole() && len(c.result.Placements) == 0 {
			c.wake(giveUp)
		}
	}
}

// borrowerRecheck is how often a job checks whether its volumes are free again. The job notices at once if the
// borrower's container exits, because that frees resources. The timer is for borrowers that never get a container.
const borrowerRecheck = 10 * time.Second

// borrowers returns the one-off jobs that write to the volumes of the task's slots.
func (c *reconciler) borrowers(t *api.Task) (jobs []*api.Job) {
	if len(t.Mounts()) == 0 {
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
		why := reason.VolumesLent.New(instance, j.Name)
		for i := range c.rows {
			row := &c.rows[i]
			inSlot := row.Task == t.Name && row.Slot == j.OneOff.Slot
			if !inSlot || !row.Wanted() {
				continue
			}
			if c.fitsInPlaceOf(j, row) {
				c.stop(row, why)
			} else {
				why = reason.VolumesKept.New(instance, j.Name)
			}
		}
		c.addNote(t, why)
		c.result.Status = api.EvalBlocked
		c.wake(time.Unix(0, c.options.Now).Add(borrowerRecheck))
	}
}

// fitsInPlaceOf reports whether a one-off job could be placed once the instance has stopped.
func (c *reconciler) fitsInPlaceOf(j *api.Job, row *model.AllocationRow) bool {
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
	owner := c.job.HeldBy(task)
	switch {
	case owner == "":
		return wait{}
	case failed(c.state.Deployment(c.job.Name)):
		return wait{failed: true, reason: reason.NotReleased.New(owner)}
	}
	return wait{reason: reason.AwaitRelease.New(owner)}
}

// heldByRelease reports whether the task or one of its dependencies waits for a release step.
func (c *reconciler) heldByRelease(t *api.Task) bool {
	return c.job.Held() && slices.ContainsFunc(c.job.WithDependencies(t.Name), func(task string) bool {
		return c.job.HeldBy(task) != ""
	})
}
