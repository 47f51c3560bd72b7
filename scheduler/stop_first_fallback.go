package scheduler

import (
	"slices"

	"cube/api"
)

// replaceInOrder begins updating the given slots using the task's update order. The default order falls back to
// stop-first if there is no room to run the old and new instances side by side.
func (c *reconciler) replaceInOrder(r *request, slots []slot, next []int) {
	if r.task.StopsFirst(c.job.Type) != "" || c.restartsWithData(slots) {
		c.stopOlder(r, slots, next, c.whyReplaced())
		return
	}
	switch rest := c.startSuccessors(r, slots, next); {
	case len(rest) == 0, c.full:
	case slices.ContainsFunc(c.job.Tasks, c.freesRoomSoon):
		// An instance is about to stop and free its resources. Wait for the evaluation that its exit will trigger.
	case r.task.Update.Order == api.OrderStartFirst:
		c.explainNoRoomForBoth(r, slots, next, rest, `order = "start-first"`)
	case !c.withinQuota(r, &slots[rest[0]]):
		c.stopOlder(r, slots, rest, api.JoinReasons(c.whyReplaced(), api.NewReason(api.ReasonOrderNoQuota)))
	default:
		c.stopOlder(r, slots, rest, api.JoinReasons(c.whyReplaced(), api.NewReason(api.ReasonOrderNoRoom)))
	}
}

// freesRoomSoon reports whether one of the task's slots has two instances, one of which is stopping or about to stop.
func (c *reconciler) freesRoomSoon(t *api.Task) bool {
	held := c.state.Deployment(c.job.Name).OnHold(t.Name)
	for _, rows := range c.heldSlots(t) {
		switch in := c.occupants(rows); {
		case in.holder == nil || in.holder.Disconnected:
		case in.stopping != nil, !held && in.successor != nil && in.successor.Health == api.HealthHealthy:
			return true
		}
	}
	return false
}

// reclaimRoom stops outdated instances early to make room for a missing instance of another task in the same job.
// Normally, outdated instances keep running until their replacements are healthy. But the replacements may depend on
// the missing instance, in which case the update would deadlock.
//
// reclaimRoom must run after all tasks have been reconciled, so that it sees the replacements placed by this plan.
// There may be no later chance: a replacement whose prestart hook is waiting for the missing instance never triggers
// another evaluation.
func (c *reconciler) reclaimRoom() {
	if len(c.unplaced) == 0 || c.full || slices.ContainsFunc(c.job.Tasks, c.freesRoomSoon) {
		return
	}
	for _, r := range c.unplaced {
		holders := c.optionalHolders(r)
		if len(holders) == 0 {
			continue
		}
		r.count(c.rows, c.result.Placements)
		for node := range r.preemptible(c.view.everyNode()) {
			free := c.view.free[node]
			for n, row := range holders[node] {
				if free = free.Add(row.Held); r.task.Reserved().Fits(free) {
					c.stopEarly(r, holders[node][:n+1])
					return
				}
			}
		}
	}
}

// stopEarly stops the given outdated instances to free resources for the task in request r.
func (c *reconciler) stopEarly(r *request, rows []*api.AllocationRow) {
	for _, row := range rows {
		c.stop(row, api.JoinReasons(c.whyReplaced(), api.NewReason(api.ReasonOrderRoomNeeded, r.task.Name)))
	}
}

// optionalHolders returns the outdated instances that reclaimRoom may stop early, keyed by node ordinal. These
// instances belong to the job's other tasks and already have a replacement. Tasks with an explicit update order are
// excluded.
func (c *reconciler) optionalHolders(r *request) (holders map[int][]*api.AllocationRow) {
	d := c.state.Deployment(c.job.Name)
	var replaced map[api.ID]bool // allocations that this plan replaces
	for i := range c.result.Placements {
		if p := &c.result.Placements[i]; p.Beside && p.Version == c.job.Version {
			set(&replaced, p.Replaces, true)
		}
	}
	for _, t := range c.job.Tasks {
		if t == r.task || t.Update.Order != api.OrderAuto || t.StopsFirst(c.job.Type) != "" || d.OnHold(t.Name) {
			continue
		}
		for _, rows := range c.heldSlots(t) {
			in := c.occupants(rows)
			if in.holder == nil || in.holder.Version == c.job.Version {
				continue
			}
			if replaced[in.holder.ID] || in.successor != nil && in.successor.Version == c.job.Version {
				set(&holders, in.holder.NodeOrdinal, append(holders[in.holder.NodeOrdinal], in.holder))
			}
		}
	}
	return holders
}
