package scheduler

import (
	"cmp"
	"iter"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// slotState is the state of a slot relative to the job's current version. The vacant states are listed first.
type slotState uint8

const (
	slotVacant slotState = iota // needs an instance
	// slotPrevious means the slot needs an instance of the previous version because the deployment is on hold.
	slotPrevious
	slotWaiting  // the slot is vacant until the task's dependencies are ready
	slotStarting // the instance is up to date, but is not healthy or is still reloading
	slotHealthy  // the instance is up to date and healthy
	slotOutdated // the instance runs an older version and must be replaced or reloaded
	slotStopping // the instance is stopping
	slotFailed   // the instance failed and will not be rescheduled
	slotRetry    // the instance failed and will be rescheduled later
	slotDone     // completed; see api.Job.MayComplete
	// slotIgnored means no action is needed, either because the node is unavailable or because this plan filled the
	// slot with the previous version.
	slotIgnored
	slotDisconnected // the instance is disconnected and has no replacement
)

// slot is a numbered position in a task, such as web[2]. The instance that currently occupies it is called the holder,
// and a replacement that runs alongside the holder is called the successor.
type slot struct {
	number uint32
	state  slotState
	last   *model.AllocationRow // current or most recent instance; nil if the slot was never filled
	// beside is the slot's second instance, if any: either a replacement, which may have failed, or an instance that is
	// stopping.
	beside *model.AllocationRow
	// next is the state of the second instance: slotStarting, slotHealthy, slotFailed or slotStopping, or slotVacant if
	// it has stopped.
	next slotState
	// absent is the slot's disconnected instance, if any. It may already have a temporary replacement.
	absent *model.AllocationRow
	// node is the ordinal of the slot's node. It is set only for jobs that run on every node.
	node  int
	retry *retry // set if the last instance failed and will be rescheduled
	// nextRetry is set if a node could not start the latest successor.
	nextRetry *retry
}

// upToDate reports whether the slot's instance is starting or healthy, and has the job's current version.
func (s *slot) upToDate() bool { return s.state == slotStarting || s.state == slotHealthy }

// lastIsLive reports whether the slot has had an instance, and the most recent one has not ended.
func (s *slot) lastIsLive() bool { return s.last != nil && s.last.Live() }

// hasSuccessor reports whether a replacement is starting or running alongside the slot's instance.
func (s *slot) hasSuccessor() bool { return s.next == slotStarting || s.next == slotHealthy }

// hasTwo reports whether a slot has two instances, which is the maximum.
func (s *slot) hasTwo() bool { return s.hasSuccessor() || s.next == slotStopping }

// missing reports whether the slot once had an instance but is now empty. A slot whose instance is stopping counts as
// empty.
func (s *slot) missing() bool {
	empty := s.state <= slotWaiting || s.state == slotStopping
	return empty && s.last != nil
}

// broken reports whether a slot has no healthy instance and is not expected to recover soon.
func (s *slot) broken() bool {
	if s.state == slotDisconnected {
		return s.last.Health != api.HealthHealthy
	}
	return s.state == slotFailed || s.state == slotRetry
}

// occupants holds a slot's instances by role. Any field may be nil.
type occupants struct {
	holder    *model.AllocationRow // current instance; the older one if two are running
	successor *model.AllocationRow // replacement that runs alongside the holder
	stopping  *model.AllocationRow // instance that was told to stop but has not exited yet
	// lost is a stopping instance whose node is down. It is marked as lost when the plan is applied.
	lost  *model.AllocationRow
	ended *model.AllocationRow // most recently terminated instance
}

// occupants classifies a slot's rows by role. rows must be sorted oldest first.
func (c *reconciler) occupants(rows []model.AllocationRow) (in occupants) {
	for i := range rows {
		row := &rows[i]
		switch {
		case !row.Live():
			in.ended = row
		case row.Desired == api.DesiredStop && c.down(row):
			in.lost = row
		case row.Desired == api.DesiredStop:
			in.stopping = row
		case in.holder != nil && row.Replaces == in.holder.ID:
			in.successor = row
		default:
			in.holder = row
		}
	}
	return in
}

// outgoing returns the instance that was told to stop, or nil if there is none.
func (in *occupants) outgoing() *model.AllocationRow { return cmp.Or(in.stopping, in.lost) }

// last returns the slot's current or most recent instance, or nil if the slot was never filled.
func (in *occupants) last() *model.AllocationRow {
	return cmp.Or(in.holder, in.stopping, in.lost, in.ended)
}

// slots returns the task's slots and their states.
func (c *reconciler) slots(r *request) []slot {
	if c.job.Type.EveryNode() {
		return c.slotsOfNodes(r)
	}
	out := make([]slot, c.job.CountOf(r.task))
	for n, rows := range c.bySlot(r.task) {
		out[n] = c.slot(r, uint32(n), rows)
	}
	return out
}

// slot classifies a slot. It assumes that updateInPlace and stopSurplus have already run.
func (c *reconciler) slot(r *request, number uint32, rows []model.AllocationRow) slot {
	in := c.occupants(rows)
	switch {
	case in.holder == nil:
		return c.emptySlot(r, number, in)
	case c.disconnected(in.holder):
		return c.disconnectedSlot(r, number, in)
	case in.successor != nil && c.reconnected(r, in.holder, in.successor):
		// Neither instance is healthy yet, so keep both for now.
		return slot{number: number, state: c.holderState(in.successor), last: in.successor, absent: in.holder}
	}
	s := slot{number: number, state: c.holderState(in.holder), last: in.holder}
	switch {
	case in.successor != nil:
		s.beside, s.next = in.successor, slotStarting
		if in.successor.Health == api.HealthHealthy {
			s.next = slotHealthy
		}
	case in.outgoing() != nil: // The slot already has two instances, which is the maximum.
		s.beside, s.next = in.outgoing(), slotStopping
	case in.ended != nil && in.ended.Replaces == in.holder.ID:
		if c.replacementFailed(r, in.holder, in.ended) {
			s.beside, s.next = in.ended, slotFailed
		} else if in.ended.Desired == api.DesiredStop {
			s.beside = in.ended
			if in.ended.HandedOver() {
				s.nextRetry = c.afterHandOver(in.ended)
			}
		} else if in.ended.Failure == model.FailureEngine {
			s.nextRetry = c.sameAttempt(in.ended)
		}
	}
	return s
}

// replacementFailed reports whether the holder's replacement, which has ended, counts as failed. A replacement with an
// older version only counts if a drain placed it.
func (c *reconciler) replacementFailed(r *request, holder, ended *model.AllocationRow) bool {
	if c.endedState(ended, c.job.Version) == slotFailed {
		return true
	}
	return ended.FailedPermanently() && c.movedAtOldVersion(r, holder, ended)
}

// holderState returns the state of a slot that is occupied by the given allocation.
func (c *reconciler) holderState(row *model.AllocationRow) slotState {
	switch {
	case row.Version != c.job.Version:
		return slotOutdated
	case row.Proven():
		return slotHealthy
	}
	return slotStarting
}

// completed reports whether the slot has done its work for the job's current version.
func (c *reconciler) completed(t *api.Task, slot uint32) bool {
	return c.job.MayComplete(t) && c.state.Completed(c.job.Name, t.Name, c.job.Version, slot)
}

// emptySlot classifies a slot that has no active instance.
func (c *reconciler) emptySlot(r *request, number uint32, in occupants) slot {
	s := slot{number: number}
	switch {
	case c.completed(r.task, number):
		return slot{number: number, state: slotDone, last: in.last()}
	case in.stopping != nil:
		return slot{number: number, state: slotStopping, last: in.stopping}
	case c.usedItsTry(r.task, in.last()):
		return slot{number: number, state: slotFailed, last: in.last()}
	case in.lost != nil:
		s = c.slotWithout(r, number, in.lost, in.ended)
	case in.ended != nil:
		s = c.endedSlot(r.task, number, in.ended)
	}
	if s.state == slotVacant && c.needsPrevious(r, &s) {
		c.fillInPrevious(r.before, &s)
	}
	if s.state == slotVacant && c.mustWait(r, &s) {
		s.state = slotWaiting
	}
	return s
}

// needsPrevious reports whether a vacant slot should get the previous version instead of the current one.
func (c *reconciler) needsPrevious(r *request, s *slot) bool {
	if r.before == nil || r.previousAddsVolume(s.number) {
		return false
	}
	return !c.ranCurrentVersion(r, s.number, s.last)
}

// mustWait reports whether a vacant slot has to wait for the task's dependencies or for a release step.
func (c *reconciler) mustWait(r *request, s *slot) bool {
	if !r.waits {
		return false
	}
	if c.job.AwaitedRelease(r.task.Name) != "" {
		return true
	}
	// Only 'cube scale' adds slots during a release step. If the run doesn't change the task, they needn't wait.
	if c.job.WaitsForRelease(r.task.Name) && c.runsCurrentVersion(r.task) {
		return false
	}
	return c.isFirstStart(r, s.last)
}

func (c *reconciler) runsCurrentVersion(t *api.Task) bool {
	return slices.ContainsFunc(c.rows, func(row model.AllocationRow) bool {
		return row.Task == t.Name && row.Version == c.job.Version && row.Wanted()
	})
}

// slotWithout returns the state the slot would be in if its instance were lost. If a replacement has already failed,
// the replacement determines the state.
func (c *reconciler) slotWithout(r *request, number uint32, lost, ended *model.AllocationRow) slot {
	if ended != nil && ended.Replaces == lost.ID {
		s := c.endedSlot(r.task, number, ended)
		s.last = lost
		return s
	}
	return slot{number: number, last: lost, retry: c.sameAttempt(lost)}
}

// endedState returns the state of a slot whose last allocation is terminal, before the reschedule policy is applied.
// version is the job version that the slot should run.
func (c *reconciler) endedState(row *model.AllocationRow, version uint64) slotState {
	switch {
	case row.Desired == api.DesiredStop || slices.Contains(c.toReplace, row.ID) || row.Version != version:
		return slotVacant
	case row.Phase == api.PhaseComplete && c.job.Type.Completes():
		return slotDone
	case row.FailedPermanently():
		return slotFailed
	}
	return slotVacant
}

// endedSlot classifies a slot whose last allocation is terminal, applying the reschedule policy.
func (c *reconciler) endedSlot(t *api.Task, number uint32, row *model.AllocationRow) slot {
	s := slot{number: number, state: c.endedState(row, c.job.Version), last: row}
	if row.HandedOver() {
		s.retry = c.afterHandOver(row)
	}
	if row.Version != c.job.Version || row.Desired == api.DesiredStop {
		return s
	}
	switch s.state {
	case slotVacant: // the instance was lost or its port was taken, so this does not count as an attempt
		s.retry = c.sameAttempt(row)
	case slotFailed:
		if t.Reschedule != (api.Reschedule{}) || c.reschedulesByDefault(row) {
			c.reschedule(t, &s, slotVacant)
		}
	}
	return s
}

// rowsOf returns the job's rows, starting at the first row for t.
func (c *reconciler) rowsOf(t *api.Task) []model.AllocationRow {
	first, _ := slices.BinarySearchFunc(c.rows, t.Name, func(row model.AllocationRow, name string) int {
		return cmp.Compare(row.Task, name)
	})
	return c.rows[first:]
}

// bySlot yields each of the task's slots along with its rows, which are sorted oldest first.
func (c *reconciler) bySlot(t *api.Task) iter.Seq2[int, []model.AllocationRow] {
	return func(yield func(int, []model.AllocationRow) bool) {
		rest := c.rowsOf(t)
		for n := range c.job.CountOf(t) {
			end := 0
			for end < len(rest) && rest[end].Task == t.Name && rest[end].Slot == uint32(n) {
				end++
			}
			if !yield(n, rest[:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// heldSlots is like bySlot, but only yields slots that have rows.
func (c *reconciler) heldSlots(t *api.Task) iter.Seq2[uint32, []model.AllocationRow] {
	return func(yield func(uint32, []model.AllocationRow) bool) {
		rest := c.rowsOf(t)
		for len(rest) > 0 && rest[0].Task == t.Name {
			end := 1
			for end < len(rest) && rest[end].Task == t.Name && rest[end].Slot == rest[0].Slot {
				end++
			}
			if !yield(rest[0].Slot, rest[:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}
