package scheduler

import (
	"slices"

	"cube/api"
)

func (c *reconciler) stopAll() {
	by := ""
	if c.job != nil { // the job may have been purged
		by = c.job.StoppedBy
	}
	c.stopInOrder(func(string) bool { return true }, api.NewReason(api.ReasonStoppedWithJob, by))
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
			c.stop(row, api.NewReason(api.ReasonReplacementRequested, c.by))
		}
	}
	if removed {
		c.stopRemoved()
	}
}
