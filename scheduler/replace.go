package scheduler

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Updates, drains and rebalances share this replacement logic. With start-first, the new instance (the successor)
// starts alongside the current one (the holder), which is stopped once the successor is healthy. With stop-first, the
// holder is stopped and the vacant slot is filled later. Callers only choose the slots, the parallelism and the
// deadline. A slot never has more than two instances.

// replacement describes how to replace the instance in a slot.
type replacement struct {
	slot   *slot
	order  string     // api.OrderStartFirst or api.OrderStopFirst
	as     *request   // requirements of the new instance
	reason api.Reason // reason is the stop reason to use if an instance has to be stopped first.
	// place finds a node for the successor and reserves resources on it.
	place func() (node int, given grant, ok bool)
}

// replace starts a replacement. It returns false if the successor cannot be placed or the plan is full.
func (c *reconciler) replace(x replacement) bool {
	s := x.slot
	if c.budget == 0 {
		c.full = true
		return false
	}
	if s.absent != nil && x.order == api.OrderStartFirst {
		c.stop(s.absent, reason.ReplacementMoves.New())
		s.beside, s.next, s.absent = s.absent, slotStopping, nil
		return true
	}
	addsInstance := x.order == api.OrderStartFirst && !s.isUpdating()
	if addsInstance && !c.withinQuota(x.as, s) {
		return false
	}
	node, given, ok := x.place()
	switch {
	case !ok:
		return false
	// A slot is limited to two instances, so stop the canary. The update will recreate it.
	case s.isUpdating():
		c.abandon(s, x.reason)
	case x.order == api.OrderStopFirst:
		c.stop(s.last, x.reason)
		s.state = slotStopping
	default:
		// Use a copy of the slot for the placement, because the slot itself still refers to the old instance.
		successor := *s
		c.put(x.as, &successor, node, given).Beside = true
		s.beside, s.next = nil, slotStarting
	}
	return true
}

// finish completes replacements whose new instance is healthy and aborts any that belong to a failed deployment. While
// a deployment is on hold, instances of the old version keep running.
func (c *reconciler) finish(t *api.Task, slots []slot) {
	d := c.state.Deployment(c.job.Name)
	blocked := d.IsBlocked(t.Name)
	for i := range slots {
		s := &slots[i]
		updateBlocked := blocked && s.isUpdating()
		if s.next == slotHealthy && s.isUpdating() && c.keepsForTrial(t, slots, s) {
			continue
		}
		switch {
		case s.next == slotHealthy && !updateBlocked:
			c.takeOver(s)
		case updateBlocked && failed(d):
			c.abandon(s, d.Change())
		}
	}
}

// keepsForTrial reports whether the slot's outdated instance has to stay. See model.Deployment.KeepsLastOld.
func (c *reconciler) keepsForTrial(t *api.Task, slots []slot, s *slot) bool {
	if !c.state.Deployment(c.job.Name).KeepsLastOld(t.Name) {
		return false
	}
	servesOld := func(s *slot) bool { return s.state == slotOutdated && s.last.Proven() }
	if !servesOld(s) || c.evicting(s.last) != nil {
		return false
	}
	servesNew := false
	for i := range slots {
		other := &slots[i]
		if other != s && servesOld(other) {
			return false
		}
		servesNew = servesNew || other.state == slotHealthy || (other.isUpdating() && other.next == slotHealthy)
	}
	return servesNew
}

// takeOver stops a slot's old instance once its replacement is healthy.
func (c *reconciler) takeOver(s *slot) {
	why := reason.ReplacementHealthy.New()
	if s.last.Version != c.job.Version {
		why = reason.Join(c.whyReplaced(), why)
	}
	if n := c.evicting(s.last); n != nil {
		why = n.Drain.Reason(n.Name)
	} else if m := c.moveOf(s.last.ID); m != nil {
		why = c.state.Rebalancing().Reason(c.nodeName(m.From), c.nodeName(m.To))
	}
	c.stop(s.last, why)
	s.last, s.beside = s.beside, s.last
	s.state, s.next = c.holderState(s.last), slotStopping
}

// abandon stops a slot's replacement and keeps the original instance.
func (c *reconciler) abandon(s *slot, reason api.Reason) {
	c.stop(s.beside, reason)
	s.next = slotStopping
}

// isUpdating reports whether the slot's instance is being replaced by a newer version that is already running or
// placed.
func (s *slot) isUpdating() bool {
	if s.state != slotOutdated || !s.hasSuccessor() {
		return false
	}
	return s.beside == nil || s.beside.Version != s.last.Version
}

// takeUpToLimit takes slots from the lists, in order, until the concurrency limit is reached. busy is the number of
// replacements already in progress.
func takeUpToLimit(limit, busy int, slots ...[]int) (next []int) {
	free := limit - busy
	for _, some := range slots {
		n := min(len(some), max(free, 0))
		next = append(next, some[:n]...)
		free -= n
	}
	return next
}

// failed reports whether a deployment has failed.
func failed(d *model.Deployment) bool {
	return d != nil && (d.Status == api.DeploymentFailed || d.Status == api.DeploymentReverted)
}

// waitsFor returns what a replacement is waiting for.
func (c *reconciler) waitsFor(t *api.Task, s *slot) api.Reason {
	instance := api.InstanceName(c.job.Name, t.Name, s.number)
	name := reason.FromText(instance)
	row, state := s.last, s.state
	if s.next == slotStopping {
		return reason.AwaitStop.New(reason.OldInstance.New(instance))
	}
	if s.next != slotVacant {
		name, row, state = reason.NewInstance.New(name), s.beside, s.next
	}
	running := row != nil && row.Phase == api.PhaseRunning
	switch {
	case state == slotStopping:
		return reason.AwaitStop.New(name)
	case state == slotStarting && running:
		return reason.AwaitHealth.New(name, "")
	case state == slotStarting, state == slotIgnored:
		return reason.AwaitStart.New(name, "")
	case state == slotFailed, state == slotRetry:
		return reason.AwaitFailed.New(name)
	case state == slotDisconnected:
		return reason.AwaitReconnect.New(name)
	case state == slotOutdated && row.Health != api.HealthHealthy:
		return reason.AwaitHealth.New(name, "")
	case state == slotOutdated:
		return reason.AwaitRoom.New(reason.NewInstance.New(name))
	}
	return reason.AwaitPlacement.New(name)
}

// replaceInOrder begins updating the given slots using the task's update order. The default order falls back to
// stop-first if there is no room to run the old and new instances side by side.
func (c *reconciler) replaceInOrder(r *request, slots []slot, next []int) {
	if r.task.StopsFirst(c.job.Type) != "" {
		c.stopOlder(r, slots, next, c.whyReplaced())
		return
	}
	rest := c.startSuccessors(r, slots, next, false)
	if len(rest) == 0 || c.full {
		return
	}
	if slices.ContainsFunc(c.job.Tasks, c.freesRoomSoon) {
		// An instance is about to stop and free its resources. Wait for the evaluation that its exit will trigger.
		return
	}
	if c.displacePreviews(r, &slots[rest[0]]) {
		return
	}
	switch {
	case r.task.Update.Order == api.OrderStartFirst:
		c.explainNoRoomForBoth(r, slots, next, rest, `order = "start-first"`)
	case !c.withinQuota(r, &slots[rest[0]]):
		c.stopOlder(r, slots, rest, reason.Join(c.whyReplaced(), reason.OrderNoQuota.New()))
	default:
		c.stopOlder(r, slots, rest, reason.Join(c.whyReplaced(), reason.OrderNoRoom.New()))
	}
}

// freesRoomSoon reports whether one of the task's slots has two instances, one of which is stopping or about to stop.
func (c *reconciler) freesRoomSoon(t *api.Task) bool {
	blocked := c.state.Deployment(c.job.Name).IsBlocked(t.Name)
	for _, rows := range c.heldSlots(t) {
		in := c.occupants(rows)
		if in.holder == nil || in.holder.Disconnected {
			continue
		}
		if in.stopping != nil {
			return true
		}
		successorHealthy := in.successor != nil && in.successor.Health == api.HealthHealthy
		if successorHealthy && !blocked {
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
				free = free.Add(row.Held)
				if r.task.Reserved().Fits(free) {
					c.stopEarly(r, holders[node][:n+1])
					return
				}
			}
		}
	}
}

// stopEarly stops the given outdated instances to free resources for the task in request r.
func (c *reconciler) stopEarly(r *request, rows []*model.AllocationRow) {
	for _, row := range rows {
		c.stop(row, reason.Join(c.whyReplaced(), reason.OrderRoomNeeded.New(r.task.Name)))
	}
}

// optionalHolders returns the outdated instances that reclaimRoom may stop early, keyed by node ordinal. These
// instances belong to the job's other tasks and already have a replacement. Tasks with an explicit update order are
// excluded.
func (c *reconciler) optionalHolders(r *request) (holders map[int][]*model.AllocationRow) {
	d := c.state.Deployment(c.job.Name)
	var replaced map[api.ID]bool // allocations that this plan replaces
	for i := range c.result.Placements {
		if p := &c.result.Placements[i]; p.Beside && p.Version == c.job.Version {
			set(&replaced, p.Replaces, true)
		}
	}
	for _, t := range c.job.Tasks {
		if t.Name == r.task.Name || d.IsBlocked(t.Name) {
			continue
		}
		if t.Update.Order != api.OrderAuto || t.StopsFirst(c.job.Type) != "" {
			continue
		}
		for _, rows := range c.heldSlots(t) {
			in := c.occupants(rows)
			if in.holder == nil || in.holder.Version == c.job.Version {
				continue
			}
			hasNewSuccessor := in.successor != nil && in.successor.Version == c.job.Version
			if replaced[in.holder.ID] || hasNewSuccessor {
				set(&holders, in.holder.NodeOrdinal, append(holders[in.holder.NodeOrdinal], in.holder))
			}
		}
	}
	return holders
}
