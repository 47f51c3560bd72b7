package scheduler

import (
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// For jobs that run on every node, each slot is tied to a single node. A new node gets the lowest available slot
// number, which may have been freed by a removed node. As a result, logger[3] stays on the same machine until that
// machine is removed from the cluster.

// slotsOfNodes returns the per-node slots, sorted by slot number.
func (c *reconciler) slotsOfNodes(r *request) []slot {
	var out []slot
	has := newBitmap(len(c.view.nodes))
	var free []uint32 // gaps in the slot numbering, lowest first
	next := uint32(0)
	for number, rows := range c.heldSlots(r.task) {
		s := c.slotOfNode(r, number, rows)
		if s.node >= 0 {
			has.add(s.node)
		}
		for ; next < number; next++ {
			free = append(free, next)
		}
		next = number + 1
		out = append(out, s)
	}
	r.feasible.each(func(node int) {
		if has.has(node) {
			return
		}
		number := next
		if len(free) > 0 {
			number, free = free[0], free[1:]
		} else {
			next++
		}
		if number < api.MaxTaskInstances {
			out = append(out, slot{number: number, node: node})
		}
	})
	slices.SortFunc(out, func(a, b slot) int { return int(a.number) - int(b.number) })
	return out
}

// slotOfNode classifies a node's slot. If the node is not accepting new instances (for example, because it is down or
// ineligible), the existing instance is kept even if outdated. If the node no longer matches the task, the instance is
// stopped.
func (c *reconciler) slotOfNode(r *request, number uint32, rows []model.AllocationRow) slot {
	s := c.slot(r, number, rows)
	s.node = s.last.NodeOrdinal
	open := s.node >= 0 && r.feasible.has(s.node)
	switch s.state {
	case slotVacant, slotFailed, slotRetry, slotOutdated:
		if !open && !r.awaitsReload[s.last.ID] {
			s.state = slotIgnored
		}
	case slotStopping:
		if s.node < 0 || !r.allowed.has(s.node) {
			s.state = slotIgnored
		}
	}
	return s
}

// stopOnUnsuitableNodes stops outdated instances on nodes that no longer match the task.
func (c *reconciler) stopOnUnsuitableNodes(r *request) {
	for _, rows := range c.heldSlots(r.task) {
		for i := range rows {
			row := &rows[i]
			if row.Version == c.job.Version {
				continue
			}
			if row.NodeOrdinal < 0 || !r.allowed.has(row.NodeOrdinal) {
				c.stop(row, reason.NodeUnwanted.New())
			}
		}
	}
}

// placeOnNodes places an instance on each node that has a vacant slot. It returns an explanation if any instance cannot
// be placed or no node matches the task.
func (c *reconciler) placeOnNodes(r *request, slots []slot, wanted, later int, failed []uint32) *api.Explanation {
	r.count(c.rows, c.result.Placements)
	var missing []int // nodes without an instance, by ordinal
	for i := range slots {
		s := &slots[i]
		if s.state != slotVacant {
			continue
		}
		if c.budget == 0 {
			c.full = true
			return nil
		}
		if !c.withinQuota(r, s) {
			missing = append(missing, s.node)
		} else if given, ok := r.grantOn(s.node); ok {
			c.put(r, s, s.node, given)
		} else {
			missing = append(missing, s.node)
		}
	}
	e := &api.Explanation{Task: r.task.Name, Wanted: wanted, Placed: wanted - len(missing) - later}
	switch {
	case len(slots) == 0:
		e.Note = reason.NoMatchingNode.New()
		r.explainSlot(e, 0)
		return e
	case len(missing)+len(failed)+later == 0:
		return nil
	}
	if later > 0 {
		e.Retry = c.scheduleRetry(r.task, slots)
		c.messages = append(c.messages, e.Retry.Reason())
	}
	if len(failed) > 0 {
		e.Note = c.failedNote(r.task, failed)
		c.messages = append(c.messages, e.Note)
	}
	if len(missing) > 0 {
		c.result.Status = api.EvalBlocked
		c.report(reason.NotPlacedOn.New(r.task.Name, len(missing), wanted))
		if !c.quota.Fits(r.task.Reserved()) {
			r.explainQuota(e, c.quota)
			return e
		}
		r.explainAmong(e, slices.Values(missing))
		c.preempt(r, len(missing), func(i int) iter.Seq[int] { return slices.Values(missing[i : i+1]) }, e)
	}
	return e
}

// wantedOnNodes returns the number of nodes that should be running an instance. This includes nodes that can accept a
// new instance and nodes that are keeping an existing one.
func (c *reconciler) wantedOnNodes(r *request) (n int) {
	for node := range c.view.nodes {
		if r.feasible.has(node) || c.view.counts.task[node] > 0 {
			n++
		}
	}
	return n
}
