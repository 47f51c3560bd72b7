package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

// queueRecheck only keeps the evaluation open. The end of an instance wakes it.
const queueRecheck = time.Hour

// limitParallel keeps the vacant slots beyond api.Task.Parallel empty. Their wait is no problem, so it has no
// explanation. A slot keeps its turn until its instance has exited.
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
		if s := &slots[i]; s.state == slotVacant && (s.last == nil || !s.last.Live()) {
			free--
			if free < 0 {
				s.state = slotIgnored
				c.wake(time.Unix(0, c.options.Now).Add(queueRecheck))
			}
		}
	}
}
