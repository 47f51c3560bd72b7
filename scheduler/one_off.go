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

// loan is a slot that stays empty while a one-off job writes to its volumes.
type loan struct {
	borrower *api.Job
	slot     uint32
}

// loans returns the task's slots whose volumes a one-off job needs.
func (c *reconciler) loans(t *api.Task) (found []loan) {
	if len(t.Mounts()) == 0 && !c.job.AwaitsAnyRelease() {
		return nil
	}
	for _, run := range c.state.OneOffs(c.job.Name) {
		if !run.Active || !run.Job.OneOff.Exclusive {
			continue
		}
		own := loan{run.Job, run.Job.OneOff.Slot}
		if run.Task() == t.Name {
			found = append(found, own)
		}
		if run.Job.IsConsole() {
			continue
		}
		// Until a release step has succeeded, other slots may still have its volumes as an earlier version used them.
		for slot, rows := range c.heldSlots(t) {
			in := c.occupants(rows)
			other := loan{run.Job, slot}
			if !slices.Contains(found, other) && c.excludes(in.last(), run.Job.Tasks[0]) {
				found = append(found, other)
			}
		}
	}
	return found
}

// excludes reports whether an instance, or another of its version, would keep a task from writing to its volumes.
func (c *reconciler) excludes(row *model.AllocationRow, t *api.Task) bool {
	j := c.state.JobVersion(row.Job, row.Version)
	return j != nil && slices.ContainsFunc(t.Mounts(), j.Task(row.Task).ForSlot(row.Slot).Excludes)
}

// stopForLoans stops the instances whose volumes a one-off job needs. An instance keeps running as long as the borrower
// could not start in its place.
func (c *reconciler) stopForLoans(t *api.Task, loans []loan) {
	for _, l := range loans {
		instance := api.InstanceName(c.job.Name, t.Name, l.slot)
		why := reason.VolumesLent.New(instance, l.borrower.Name)
		for i := range c.rows {
			row := &c.rows[i]
			inSlot := row.Task == t.Name && row.Slot == l.slot
			if !inSlot || !row.Wanted() {
				continue
			}
			if c.fitsInPlaceOf(l.borrower, row) {
				c.stop(row, why)
			} else {
				why = reason.VolumesKept.New(instance, l.borrower.Name)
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

// keepEmpty keeps the lent slots from being filled.
func keepEmpty(slots []slot, loans []loan) {
	for _, l := range loans {
		i := slices.IndexFunc(slots, func(s slot) bool { return s.number == l.slot })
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
	owner := c.job.AwaitedRelease(task)
	switch {
	case owner == "":
		return wait{}
	case failed(c.state.Deployment(c.job.Name)):
		return wait{failed: true, reason: reason.NotReleased.New(owner)}
	}
	return wait{reason: reason.AwaitRelease.New(owner)}
}
