package scheduler

import (
	"cmp"
	"iter"
	"slices"

	"cube/api"
)

// slotState is the state of a slot from the point of view of the job's current version. The states of vacant slots come
// first.
type slotState uint8

const (
	slotVacant slotState = iota // no instance; should be filled
	// no instance; should be filled in the previous version, because the deployment is held back
	slotPrevious
	slotWaiting  // no instance; should be filled when the task's dependencies are ready
	slotStarting // the holder has the current version, but is not healthy
	slotHealthy  // the holder has the current version and is healthy
	slotOutdated // the holder has an older version and has to be replaced
	slotStopping // the last holder is stopping
	slotFailed   // the last holder has failed and will not be replaced
	slotRetry    // the last holder has failed and will be replaced later
	slotDone     // completed; only in batch jobs
	// nothing to do, because the node accepts no new instance, or because this plan has filled the slot in the previous
	// version
	slotIgnored
	slotDisconnected // the holder is disconnected but kept, and has no replacement
)

// slot is a slot of a task, such as web[2], with its state. The holder of a slot is the instance that should be running
// in it.
type slot struct {
	number uint32
	state  slotState
	last   *api.AllocationRow // the current holder, or else the last one; nil if there never was one
	// beside is a second instance: the holder's successor, which may have failed, or an instance that was told to stop.
	// It is nil if there is none.
	beside *api.AllocationRow
	// next is the state of beside: slotStarting, slotHealthy, slotFailed or slotStopping, or slotVacant if it has
	// stopped.
	next slotState
	// absent is a disconnected instance that is kept. It is the holder itself, or the instance that the holder replaces
	// for now.
	absent *api.AllocationRow
	// node is the ordinal of the slot's node. It is only set in jobs that run on every node.
	node  int
	retry *retry // set if the last holder has failed and will be replaced
}

// hasTwo reports whether a slot has two instances, which is the maximum.
func (s *slot) hasTwo() bool {
	return s.next == slotStarting || s.next == slotHealthy || s.next == slotStopping
}

// missing reports whether a slot used to have an instance, but now has none or only one that is stopping.
func (s *slot) missing() bool {
	return (s.state <= slotWaiting || s.state == slotStopping) && s.last != nil
}

// broken reports whether a slot has no healthy instance and it is not known when it will have one.
func (s *slot) broken() bool {
	return s.state == slotFailed || s.state == slotRetry ||
		s.state == slotDisconnected && s.last.Health != api.HealthHealthy
}

// occupants contains the relevant instances of a slot. Each of them can be nil.
type occupants struct {
	holder    *api.AllocationRow // should be running; if there are two such instances, the older one
	successor *api.AllocationRow // was placed to replace the holder and runs next to it
	stopping  *api.AllocationRow // was told to stop, but has not ended yet
	lost      *api.AllocationRow // was told to stop on a node that is down, so it is lost when the plan is applied
	ended     *api.AllocationRow // the last instance that ended
}

// occupants assigns the rows of a slot to their roles. The rows must be sorted by age, oldest first.
func (c *reconciler) occupants(rows []api.AllocationRow) (in occupants) {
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
func (in *occupants) outgoing() *api.AllocationRow { return cmp.Or(in.stopping, in.lost) }

// last returns the holder, or else the last instance. It returns nil if there never was one.
func (in *occupants) last() *api.AllocationRow {
	return cmp.Or(in.holder, in.stopping, in.lost, in.ended)
}

// slots returns all slots of the task with their states.
func (c *reconciler) slots(r *request) []slot {
	if c.job.Type.EveryNode() {
		return c.slotsOfNodes(r)
	}
	out := make([]slot, r.task.Count)
	for n, rows := range c.bySlot(r.task) {
		out[n] = c.slot(r, uint32(n), rows)
	}
	return out
}

// slot returns the state of one slot. updateInPlace and stopSurplus must be called first. updateInPlace updates
// instances that can be kept, and stopSurplus stops those that exceed the slot's limit.
func (c *reconciler) slot(r *request, number uint32, rows []api.AllocationRow) slot {
	in := c.occupants(rows)
	switch {
	case in.holder == nil:
		return c.emptySlot(r, number, in)
	case c.disconnected(in.holder):
		return c.disconnectedSlot(r, number, in)
	case in.successor != nil && c.reconnected(r, in.holder, in.successor): // neither is healthy, so both stay for now
		return slot{number: number, state: c.holderState(in.successor), last: in.successor, absent: in.holder}
	}
	s := slot{number: number, state: c.holderState(in.holder), last: in.holder}
	switch {
	case in.successor != nil:
		s.beside, s.next = in.successor, slotStarting
		if in.successor.Health == api.HealthHealthy {
			s.next = slotHealthy
		}
	case in.outgoing() != nil: // a slot cannot have a third instance
		s.beside, s.next = in.outgoing(), slotStopping
	case in.ended != nil && in.ended.Replaces == in.holder.ID:
		if c.endedState(in.ended, c.job.Version) == slotFailed ||
			in.ended.FailedPermanently() && c.movedAtOldVersion(r, in.holder, in.ended) {
			s.beside, s.next = in.ended, slotFailed
		} else if in.ended.Desired == api.DesiredStop {
			s.beside = in.ended
		}
	}
	return s
}

// holderState returns the state of a slot with the given holder.
func (c *reconciler) holderState(row *api.AllocationRow) slotState {
	switch {
	case row.Version != c.job.Version:
		return slotOutdated
	case row.Health == api.HealthHealthy:
		return slotHealthy
	}
	return slotStarting
}

// emptySlot returns the state of a slot without a holder.
func (c *reconciler) emptySlot(r *request, number uint32, in occupants) slot {
	s := slot{number: number}
	switch {
	case c.job.Type.Completes() && c.state.Completed(c.job.Name, r.task.Name, c.job.Version, number):
		return slot{number: number, state: slotDone, last: in.last()}
	case in.stopping != nil:
		return slot{number: number, state: slotStopping, last: in.stopping}
	case in.lost != nil:
		s = c.slotWithout(r, number, in.lost, in.ended)
	case in.ended != nil:
		s = c.endedSlot(r.task, number, in.ended)
	}
	if s.state == slotVacant && r.before != nil && (s.last == nil || c.outdated(r, s.last)) {
		c.fillInPrevious(r.before, &s)
	}
	if s.state == slotVacant && r.waits && c.isFirstStart(r, s.last) {
		s.state = slotWaiting
	}
	return s
}

// slotWithout returns the state that a slot would have if its instance were lost. If a replacement has already failed,
// the state is that of the replacement.
func (c *reconciler) slotWithout(r *request, number uint32, lost, ended *api.AllocationRow) slot {
	if ended != nil && ended.Replaces == lost.ID {
		s := c.endedSlot(r.task, number, ended)
		s.last = lost
		return s
	}
	return slot{number: number, last: lost, retry: c.sameAttempt(lost)}
}

// endedState returns the state of a slot whose last holder has ended. version is the version in which the slot should
// be filled. The reschedule policy is not applied yet.
func (c *reconciler) endedState(row *api.AllocationRow, version uint64) slotState {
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

// endedSlot returns the state of a slot whose last holder has ended.
func (c *reconciler) endedSlot(t *api.Task, number uint32, row *api.AllocationRow) slot {
	s := slot{number: number, state: c.endedState(row, c.job.Version), last: row}
	switch {
	case row.Version != c.job.Version || row.Desired == api.DesiredStop:
	case s.state == slotVacant: // the instance was lost or its port was taken, so this does not count as an attempt
		s.retry = c.sameAttempt(row)
	case s.state == slotFailed && row.Failure == api.FailureTimeout && t.Reschedule == (api.Reschedule{}):
		// After a timeout, the next attempt would probably time out too, so a user has to request it.
	case s.state == slotFailed:
		c.reschedule(t, &s, slotVacant)
	}
	return s
}

// reschedule applies the task's reschedule policy to a slot whose last instance has failed. The slot's state becomes
// the given state if the next attempt can start now, or slotRetry if it has to wait. If there are no attempts left, the
// state does not change.
func (c *reconciler) reschedule(t *api.Task, s *slot, due slotState) {
	history := c.state.RescheduleHistory(s.last.ID)
	tracker, at, ok := t.Rescheduling(c.job.Type).Next(history)
	if !ok {
		return
	}
	s.retry, s.state = &retry{tracker, at, history.FailedNodes}, slotRetry
	if at <= c.options.Now {
		s.state = due
	}
}

// sameAttempt returns the retry for replacing an instance that did not fail by itself. The number of attempts stays the
// same.
func (c *reconciler) sameAttempt(row *api.AllocationRow) *retry {
	history := c.state.RescheduleHistory(row.ID)
	if history.Tracker == (api.RescheduleTracker{}) && len(history.FailedNodes) == 0 {
		return nil
	}
	return &retry{tracker: history.Tracker, failed: history.FailedNodes}
}

// rowsOf returns the job's rows, starting with the first row of the task.
func (c *reconciler) rowsOf(t *api.Task) []api.AllocationRow {
	first, _ := slices.BinarySearchFunc(c.rows, t.Name, func(row api.AllocationRow, name string) int {
		return cmp.Compare(row.Task, name)
	})
	return c.rows[first:]
}

// bySlot yields all slots of the task with their rows. The rows of a slot are sorted by age, oldest first.
func (c *reconciler) bySlot(t *api.Task) iter.Seq2[int, []api.AllocationRow] {
	return func(yield func(int, []api.AllocationRow) bool) {
		rest := c.rowsOf(t)
		for n := range t.Count {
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
func (c *reconciler) heldSlots(t *api.Task) iter.Seq2[uint32, []api.AllocationRow] {
	return func(yield func(uint32, []api.AllocationRow) bool) {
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
