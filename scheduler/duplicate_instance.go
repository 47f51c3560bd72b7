package scheduler

import "cube/api"

// stopSurplus stops redundant instances, such as duplicates after a reconnect and superseded replacements. It must run
// before updates and drains.
func (c *reconciler) stopSurplus(r *request) {
	for number, rows := range c.heldSlots(r.task) {
		in := c.occupants(rows)
		h, successor := in.holder, in.successor
		switch {
		case h == nil:
		case c.job.Type.Completes() && (h.Replaces != 0 || in.ended != nil && in.ended.Phase == api.PhaseComplete) &&
			c.state.Completed(c.job.Name, r.task.Name, c.job.Version, number):
			c.stop(h, api.NewReason(api.ReasonCompletedBefore)) // another instance in this slot has completed
		case c.disconnected(h):
			c.stopDisconnected(r, h, successor)
		case successor == nil:
		case successor.Disconnected:
			c.stop(successor, api.NewReason(api.ReasonNeverTookOver))
		case c.reconnected(r, h, successor):
			c.reconnect(r, h, successor)
		case successor.Version != c.job.Version && !c.movedAtOldVersion(r, h, successor):
			c.stop(successor, api.NewReason(api.ReasonOvertaken, c.job.Version))
		}
	}
}
