package scheduler

import (
	"time"

	"cube/api"
)

// moveTimedOut reports whether the slot's last migration was abandoned because the replacement did not become healthy
// in time.
func (s *slot) moveTimedOut() bool {
	return s.next == slotVacant && s.beside != nil && s.beside.Version == s.last.Version
}

// healthyBy returns the health deadline for a migrated instance, in Unix nanoseconds.
func (c *reconciler) healthyBy(t *api.Task, row *api.AllocationRow) int64 {
	_, deadline := t.MigrateTimes()
	return row.CreatedAt + int64(deadline)
}

// abandonLate stops replacements that missed their health deadline so that they don't block other migrations.
func (c *reconciler) abandonLate(r *request, slots []slot) {
	for i := range slots {
		s := &slots[i]
		row := c.leaving(r, s)
		if row == nil || s.next != slotStarting || s.isUpdating() || s.state == slotStarting || s.beside == nil {
			continue
		}
		if due := c.healthyBy(r.task, s.beside); due > c.options.Now {
			c.wake(time.Unix(0, due))
			continue
		}
		_, deadline := r.task.MigrateTimes()
		where := ""
		if s.beside.NodeOrdinal >= 0 {
			where = c.view.nodes[s.beside.NodeOrdinal].Name
		}
		c.abandon(s, api.NewReason(api.ReasonNotHealthyOn, where, deadline))
		if row == s.last {
			c.cannotLeave(r, s, s.last, api.NewReason(api.ReasonNewNotHealthy, where, deadline), false)
		}
	}
}

// wakeForLate schedules an evaluation at the health deadline of each instance that is blocking the drain.
func (c *reconciler) wakeForLate(t *api.Task, slots []slot, p *drainProgress) {
	for _, i := range p.pending {
		if s := &slots[i]; (s.state == slotStarting || s.state == slotOutdated) && s.last != nil && s.last.Live() {
			c.wake(time.Unix(0, c.healthyBy(t, s.last)))
		}
	}
}
