package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

// queueRecheck is long, because its timer only keeps the evaluation open. The evaluation runs again as soon as an
// instance ends.
const queueRecheck = time.Hour

// limitParallel keeps the vacant slots beyond api.Task.Parallel empty. They are meant to wait, so they get no
// explanation. A slot counts toward the limit until its instance has exited.
func (c *reconciler) limitParallel(t *api.Task, slots []slot) {
	if t.Parallel == 0 {
		return
	}
	free := t.Parallel
	for _, rows := range c.heldSlots(t) {
		if slices.ContainsFunc(rows, func(row model.AllocationRow) bool { return row.Live() }) {
			free--
		}
	}
	for i := range slots {
		if s := &slots[i]; s.state == slotVacant && !s.lastIsLive() {
			free--
			if free < 0 {
				s.state = slotIgnored
				c.wake(time.Unix(0, c.options.Now).Add(queueRecheck))
			}
		}
	}
}
