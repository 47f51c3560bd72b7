package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// retry describes when and where to replace a failed or lost instance.
type retry struct {
	tracker model.RescheduleTracker
	due     int64    // earliest time for the placement, in Unix nanoseconds
	failed  []string // IDs of the nodes where this slot was recently denied an image or failed, worst first
}

// avoid returns the ordinals of the nodes to avoid, worst first.
func (r *retry) avoid(v *view) []int32 {
	if r == nil {
		return nil
	}
	var out []int32
	for _, id := range r.failed {
		// Skip nodes that have since been removed.
		if node := v.ordinal(id); node < len(v.nodes) && v.nodes[node].ID == id {
			out = append(out, int32(node))
		}
	}
	return out
}

// scheduleRetry finds the earliest retry among the task's slots, schedules an evaluation for it, and returns the retry.
func (c *reconciler) scheduleRetry(t *api.Task, slots []slot) *api.Retry {
	var first *slot
	more := -1 // the number of retries besides the first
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

// usedItsTry reports whether an empty slot must stay empty because of api.Job.RunsOnce. last is its latest instance, or
// nil. Only a user gives a run a new version, and with it another try.
func (c *reconciler) usedItsTry(t *api.Task, last *model.AllocationRow) bool {
	if !c.job.RunsOnce(t) {
		return false
	}
	if last == nil {
		return c.job.Run.NodeRemoved
	}
	return last.Version == c.job.Version && !c.neverBegan(last)
}

func (c *reconciler) neverBegan(row *model.AllocationRow) bool {
	return row.NeverBegan(c.state.StartedAt(row.ID))
}

// reschedulesByDefault reports whether a failed instance is replaced although its task has no reschedule block.
func (c *reconciler) reschedulesByDefault(row *model.AllocationRow) bool {
	if row.Failure == model.FailureTimeout {
		return false // A retry would probably time out too.
	}
	return !c.job.Scheduled || c.neverBegan(row)
}

// exhaustedReason returns the reason a failed instance will not be rescheduled.
func (c *reconciler) exhaustedReason(t *api.Task) api.Reason {
	if t.MayEnd() {
		return ""
	}
	if c.job.RunsOnce(t) {
		return reason.RunsOnce.New()
	}
	needsPolicy := t.MaxRunDuration > 0 || c.job.Scheduled // see reschedulesByDefault
	lacksPolicy := needsPolicy && t.Reschedule == (api.Reschedule{})
	if t.Rescheduling(c.job.Type).Attempts == 0 || lacksPolicy {
		return reason.ReschedulingOff.New()
	}
	return reason.RescheduleLimit.New()
}

// failedNote returns a reason listing the permanently failed slots. These slots stay vacant until the job changes.
func (c *reconciler) failedNote(t *api.Task, failed []uint32) api.Reason {
	return reason.NotPlacedAgain.New(api.InstanceName(c.job.Name, t.Name, failed[0]), len(failed)-1,
		c.exhaustedReason(t))
}

// reportSameNode reports that an instance was rescheduled onto a node where it previously failed, because no other node
// was suitable.
func (c *reconciler) reportSameNode(t *api.Task, s *slot, node int) {
	if n := c.view.nodes[node]; !c.job.Type.EveryNode() && slices.Contains(s.retry.failed, n.ID) {
		c.report(reason.PlacedAgainOn.New(api.InstanceName(c.job.Name, t.Name, s.number), n.Name))
	}
}

// reschedule applies the task's reschedule policy to a slot whose last instance failed. If the next attempt can start
// now, the slot moves to the given state. If the attempt must wait, the slot moves to slotRetry. If no attempts remain,
// the slot is left unchanged.
func (c *reconciler) reschedule(t *api.Task, s *slot, due slotState) {
	history := c.state.RescheduleHistory(s.last.ID)
	tracker, at, ok := model.NextReschedule(t.Rescheduling(c.job.Type), history)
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
func (c *reconciler) sameAttempt(row *model.AllocationRow) *retry {
	history := c.state.RescheduleHistory(row.ID)
	failed := slices.Concat(history.DeniedNodes, history.FailedNodes)
	if history.Tracker == (model.RescheduleTracker{}) && len(failed) == 0 {
		return nil
	}
	return &retry{tracker: history.Tracker, failed: failed}
}
