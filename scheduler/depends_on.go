package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// wait describes why a task has to wait for its dependencies.
type wait struct {
	reason api.Reason // "" if the task does not have to wait
	due    time.Time  // when the wait times out; zero if it never does
	failed bool       // the wait has timed out, or the dependency can never be met
}

// explainWait records the unmet dependency in the task's explanation. It also blocks the evaluation unless the wait has
// failed.
func (c *reconciler) explainWait(t *api.Task, slots []slot, e *api.Explanation, waits wait) *api.Explanation {
	if e == nil {
		e = &api.Explanation{Task: t.Name, Wanted: len(slots), Placed: len(slots)}
		for _, s := range slots {
			switch s.state {
			case slotWaiting:
				e.Placed--
			case slotDone:
				e.Wanted--
				e.Placed--
			}
		}
	}
	e.Note = reason.Join(e.Note, waits.reason)
	e.GaveUp = waits.failed
	for i := range slots {
		if slots[i].state == slotWaiting && !waits.failed {
			e.Waiting++
		}
	}
	c.report(reason.About.New(reason.FromText(t.Name), waits.reason))
	if !waits.failed {
		c.result.Status = api.EvalBlocked
	}
	if !waits.due.IsZero() {
		c.wake(waits.due)
	}
	return e
}

// unmetDependency returns the task's first unmet dependency. Dependencies that have timed out or can never be met take
// precedence. The task's release step comes after its dependencies.
func (c *reconciler) unmetDependency(t *api.Task) wait {
	var due time.Time
	var first *api.Dependency
	ready := 0 // the number of instances that meet the first unmet dependency
	for _, d := range t.DependsOn {
		if w := c.awaitRelease(d.Task); w.reason != "" {
			return w
		}
		on := c.job.Task(d.Task)
		n := c.countReady(on, d)
		if n >= c.job.CountOf(on) {
			continue
		}
		if why := c.neverReady(on); why != "" {
			if d.Optional {
				continue
			}
			return wait{failed: true, reason: reason.DependencyFailed.New(on.Name, d.Condition, why)}
		}
		timeout := model.DependencyDeadline(d, c.job, c.state.Deployment(c.job.Name))
		// If the task has started before, the timeout no longer applies.
		if !timeout.IsZero() && c.placedSince(t, timeout.Add(-d.Timeout)) {
			timeout = time.Time{}
		}
		if !timeout.IsZero() && timeout.UnixNano() <= c.options.Now {
			return wait{failed: true, reason: reason.DependencyTimeout.New(on.Name, d.Condition, n,
				c.job.CountOf(on), d.Timeout)}
		}
		if first == nil {
			first, ready = &d, n
		}
		due = api.Earliest(due, timeout)
	}
	if first == nil {
		return c.awaitRelease(t.Name)
	}
	deadline := ""
	if !due.IsZero() {
		deadline = due.UTC().Format(time.RFC3339)
	}
	total := c.job.CountOf(c.job.Task(first.Task))
	return wait{reason: reason.Dependency.New(first.Task, first.Condition, ready, total, deadline), due: due}
}

// placedSince reports whether an instance of the task's current version was placed after the given time.
func (c *reconciler) placedSince(t *api.Task, since time.Time) bool {
	return slices.ContainsFunc(c.rows, func(row model.AllocationRow) bool {
		return row.Task == t.Name && row.Version == c.job.Version && row.CreatedAt >= since.UnixNano()
	})
}

// isFirstStart reports whether a slot's next instance is a fresh start and must therefore wait for dependencies. This
// is true if there is no previous instance, the task has changed, or the job was stopped in the meantime.
//
// A task that may end (see api.Task.MayEnd) could fail for good if it started without its dependencies. So even the
// replacement of its lost instance waits for them, as long as they can still be met.
func (c *reconciler) isFirstStart(r *request, last *model.AllocationRow) bool {
	if last == nil {
		return true
	}
	if c.whole != nil && last.NodeOrdinal != c.whole.placesOn() {
		return true // The whole job has moved.
	}
	if r.task.MayEnd() && !r.waitFailed {
		return true
	}
	if last.Version == c.job.Version {
		return false
	}
	if r.task.MayEnd() && endedByItself(last) {
		return true
	}
	if old := c.state.JobVersion(c.job.Name, last.Version); old != nil && old.Stopped {
		return true
	}
	return !c.unchanged(r, last)
}

// endedByItself reports whether an instance has completed or failed, and was neither stopped nor lost.
func endedByItself(row *model.AllocationRow) bool {
	return row.Desired == api.DesiredRun && (row.Phase == api.PhaseComplete || row.FailedPermanently())
}

// neverReady explains why task t cannot satisfy a dependency condition until the job changes. It returns "" if t may
// still become ready. A task can never be ready if one of its instances has failed and will not be rescheduled, or if
// it depends on a task that will never be ready.
func (c *reconciler) neverReady(t *api.Task) (why api.Reason) {
	if why, known := c.unsatisfiable[t.Name]; known {
		return why
	}
	if c.unsatisfiable == nil {
		c.unsatisfiable = map[string]api.Reason{}
	}
	c.unsatisfiable[t.Name] = "" // Store a provisional result first, to prevent infinite recursion.
	failed := c.unmetDependency(t).failed
	r := &request{task: t, waits: failed, waitFailed: failed}
	for n, rows := range c.bySlot(t) {
		s := c.slot(r, uint32(n), rows)
		if s.absent != nil {
			continue // The disconnected instance may reconnect.
		}
		switch s.state {
		case slotFailed:
			why = reason.NotPlacedAgain.New(api.InstanceName(c.job.Name, t.Name, s.number), 0, "")
		case slotWaiting:
			why = reason.TaskNotStarted.New()
		}
		if why != "" {
			break
		}
	}
	c.unsatisfiable[t.Name] = why
	return why
}

// countReady returns the number of slots in which the current version of t satisfies a dependency on it.
func (c *reconciler) countReady(t *api.Task, d api.Dependency) (n int) {
	r := &request{task: t}
	ready := func(row model.AllocationRow) bool { return c.isCurrent(r, &row) && meetsDependency(&row, t, d) }
	for slot, rows := range c.bySlot(t) {
		// A completed slot counts as ready, even if a later attempt failed.
		if c.completed(t, uint32(slot)) || slices.ContainsFunc(rows, ready) {
			n++
		}
	}
	return n
}

// isCurrent reports whether an instance has the job's current version, or is live and unchanged in that version.
func (c *reconciler) isCurrent(r *request, row *model.AllocationRow) bool {
	if row.Version == c.job.Version {
		return true
	}
	return row.Live() && c.unchanged(r, row)
}

// meetsDependency reports whether an instance of t meets the condition of a dependency on t.
func meetsDependency(row *model.AllocationRow, t *api.Task, d api.Dependency) bool {
	running := !row.Disconnected && row.Phase == api.PhaseRunning && row.Desired == api.DesiredRun
	if d.Condition == api.DependRunning && running {
		return true
	}
	healthy := running && row.Health == api.HealthHealthy
	if d.Condition == api.DependHealthy && healthy {
		return true
	}
	return row.EndsWait(d, t)
}
