package scheduler

import (
	"slices"
	"time"

	"cube/api"
)

// retry describes when and where to replace a failed or lost instance.
type retry struct {
	tracker api.RescheduleTracker
	due     int64    // earliest time for the placement, in Unix nanoseconds
	failed  []string // IDs of nodes on which recent instances of the slot failed, latest first
}

// avoid returns the ordinals of the nodes to avoid, with the worst first.
func (r *retry) avoid(v *view) []int32 {
	if r == nil {
		return nil
	}
	var out []int32
	for _, id := range r.failed {
		if node := v.ordinal(id); node < len(v.nodes) && v.nodes[node].ID == id { // false if the node was removed
			out = append(out, int32(node))
		}
	}
	return out
}

// scheduleRetry schedules an evaluation for the earliest retry among the task's slots, and returns that retry.
func (c *reconciler) scheduleRetry(t *api.Task, slots []slot) *api.Retry {
	var first *slot
	more := -1
	for i := range slots {
		if s := &slots[i]; s.state == slotRetry {
			more++
			if first == nil || s.retry.due < first.retry.due {
				first = s
			}
		}
	}
	c.wake(time.Unix(0, first.retry.due))
	return &api.Retry{
		Instance: api.InstanceName(c.job.Name, t.Name, first.number),
		At:       time.Unix(0, first.retry.due).UTC(),
		Attempt:  int(first.retry.tracker.Used),
		Attempts: max(0, t.Rescheduling(c.job.Type).Attempts),
		More:     more,
	}
}

// exhaustedReason returns why a failed instance will not be rescheduled.
func (c *reconciler) exhaustedReason(t *api.Task) api.Reason {
	if t.Rescheduling(c.job.Type).Attempts == 0 || t.MaxRunDuration > 0 && t.Reschedule == (api.Reschedule{}) {
		return api.NewReason(api.ReasonReschedulingOff)
	}
	return api.NewReason(api.ReasonRescheduleLimit)
}

// failedNote returns a reason that names the slots that have failed permanently. They stay vacant until the job
// changes.
func (c *reconciler) failedNote(t *api.Task, failed []uint32) api.Reason {
	return api.NewReason(api.ReasonNotPlacedAgain, api.InstanceName(c.job.Name, t.Name, failed[0]), len(failed)-1,
		c.exhaustedReason(t))
}

// reportSameNode reports an instance that is placed on a node where it already failed, because no other node fits.
func (c *reconciler) reportSameNode(t *api.Task, s *slot, node int) {
	if n := c.view.nodes[node]; !c.job.Type.EveryNode() && slices.Contains(s.retry.failed, n.ID) {
		c.report(api.ReasonPlacedAgainOn, api.InstanceName(c.job.Name, t.Name, s.number), n.Name)
	}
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

// sameAttempt returns a retry that does not use up an attempt, for instances that were lost or failed for external
// reasons.
func (c *reconciler) sameAttempt(row *api.AllocationRow) *retry {
	history := c.state.RescheduleHistory(row.ID)
	if history.Tracker == (api.RescheduleTracker{}) && len(history.FailedNodes) == 0 {
		return nil
	}
	return &retry{tracker: history.Tracker, failed: history.FailedNodes}
}
