package scheduler

import (
	"slices"

	"cube/api"
)

// replaceInOrder starts to update the given slots, either start-first or stop-first. With the default order, a lack of
// room for both instances never blocks the update.
func (c *reconciler) replaceInOrder(r *request, slots []slot, next []int) {
	if r.task.StopsFirst(c.job.Type) != "" {
		c.stopOlder(r, slots, next, c.whyReplaced())
		return
	}
	switch rest := c.startSuccessors(r, slots, next); {
	case len(rest) == 0, c.full:
	case slices.ContainsFunc(c.job.Tasks, c.freesRoomSoon): // the end of that instance triggers another evaluation
	case r.task.Update.Order == api.OrderStartFirst:
		c.explainNoRoomForBoth(r, slots, next, rest, `order = "start-first"`)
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

// reclaimRoom switches replacements of other tasks to stop-first if that makes room for a missing instance of r. Their
// successors may need that instance to become healthy, so waiting for them could take forever.
func (c *reconciler) reclaimRoom(r *request) {
	holders := c.optionalHolders(r)
	if len(holders) == 0 || slices.ContainsFunc(c.job.Tasks, c.freesRoomSoon) {
		return
	}
	for node := range r.preemptible(c.view.everyNode()) {
		free := c.view.free[node]
		for n, row := range holders[node] {
			if free = free.Add(row.Held); !r.task.Reserved().Fits(free) {
				continue
			}
			for _, row := range holders[node][:n+1] {
				c.stop(row, api.JoinReasons(c.whyReplaced(), api.NewReason(api.ReasonOrderRoomNeeded, r.task.Name)))
			}
			return
		}
	}
}

// optionalHolders returns the old instances of other tasks that stop-first would have stopped by now, by node ordinal.
// It only considers tasks that leave the order to the scheduler.
func (c *reconciler) optionalHolders(r *request) (holders map[int][]*api.AllocationRow) {
	d := c.state.Deployment(c.job.Name)
	for _, t := range c.job.Tasks {
		if t == r.task || t.Update.Order != api.OrderAuto || t.StopsFirst(c.job.Type) != "" || d.OnHold(t.Name) {
			continue
		}
		for _, rows := range c.heldSlots(t) {
			in := c.occupants(rows)
			if in.successor != nil && in.successor.Version == c.job.Version && in.holder.Version != c.job.Version {
				set(&holders, in.holder.NodeOrdinal, append(holders[in.holder.NodeOrdinal], in.holder))
			}
		}
	}
	return holders
}
