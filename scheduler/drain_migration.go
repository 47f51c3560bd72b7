package scheduler

import (
	"slices"
	"time"

	"cube/api"
)

// evicting returns the instance's node if a drain is evicting the instance, and nil otherwise.
func (c *reconciler) evicting(row *api.AllocationRow) *api.Node {
	if row == nil || row.NodeOrdinal < 0 || !c.view.nodes[row.NodeOrdinal].Evicts(c.job.Type) {
		return nil
	}
	n := c.view.nodes[row.NodeOrdinal]
	if n.AwaitsReboot() && n.KeepsForReboot(c.state.JobVersion(row.Job, row.Version), row.Task) {
		return nil
	}
	return n
}

// leaving returns the instance in a slot that the drain must migrate, or nil. Outdated instances are normally left to
// the rolling update. The drain only migrates them if the deployment is on hold and a previous version is available.
func (c *reconciler) leaving(r *request, s *slot) *api.AllocationRow {
	live := s.state == slotStarting || s.state == slotHealthy || s.state == slotOutdated
	switch {
	case !live || s.last == nil || !s.last.Live():
		return nil
	case c.evicting(s.last) != nil && (s.state != slotOutdated || r.before != nil):
		return s.last
	case (s.next == slotStarting || s.next == slotHealthy) && c.evicting(s.beside) != nil &&
		(s.state != slotOutdated || c.state.Deployment(c.job.Name).OnHold(r.task.Name)):
		return s.beside
	}
	return nil
}

// drain advances the migration of the task's instances off draining nodes, subject to the limits in the migrate block.
// It also reports what the remaining instances are waiting for.
func (c *reconciler) drain(r *request, slots []slot) {
	draining := c.view.set("drain", func(n *api.Node) bool { return n.Drain.Active() })
	if c.full || c.job.Type.EveryNode() || draining.empty() {
		return
	}
	if !slices.ContainsFunc(slots, func(s slot) bool { return c.leaving(r, &s) != nil }) {
		c.reportHeldUpdate(r, slots)
		return
	}
	c.result.Status = api.EvalBlocked
	c.abandonLate(r, slots)
	p := c.drainProgress(r, slots)
	c.wakeForLate(r.task, slots, &p)
	nodes := &placer{c: c}
	r.count(c.rows, c.result.Placements)
	for _, i := range p.next(r.task.Migrate) {
		if !c.moveOut(r, &slots[i], nodes) {
			break
		}
		p.moving = append(p.moving, i)
	}
	if c.full {
		return
	}
	if len(p.stuck) > 0 { // only report the first one
		s := &slots[p.stuck[0]]
		c.cannotLeave(r, s, s.last, api.NewReason(api.ReasonNewFailed), false)
	}
	if len(p.serving) > 0 {
		s := &slots[p.serving[0]]
		old := api.NewReason(api.ReasonOldInstance, api.InstanceName(c.job.Name, r.task.Name, s.number))
		c.cannotLeave(r, s, s.beside, api.NewReason(api.ReasonAwaitHealth, old), false)
	}
	switch {
	case len(p.moving) > 0:
		s := &slots[slices.Min(p.moving)]
		c.report(api.ReasonDraining, c.drainingNodeName(s), c.moveStatus(r, s))
	case len(p.pending) > 0:
		c.report(api.ReasonDrainWaits, c.waitsFor(r.task, &slots[p.pending[0]]))
	case len(p.failed) > 0 && r.task.Migrate.Order == api.OrderStopFirst:
		c.report(api.ReasonDrainWaits, c.waitsFor(r.task, &slots[p.failed[0]]))
	}
}

// drainingNodeName returns the name of the node that the slot is being migrated from.
func (c *reconciler) drainingNodeName(s *slot) string {
	if n := c.evicting(s.last); n != nil {
		return n.Name
	}
	return c.evicting(s.beside).Name
}

// moveOut starts migrating an instance off its node. On failure, it records the reason and returns false.
func (c *reconciler) moveOut(r *request, s *slot, nodes *placer) bool {
	row, as := c.leaving(r, s), r
	if s.state == slotOutdated && row == s.last {
		as = r.before
	}
	if !c.quotaAllowsMove(as, s, r.task.Migrate.Order) {
		c.cannotLeave(r, s, row, api.NewReason(api.ReasonOverQuota, c.job.Namespace()), false)
		return false
	}
	var away []int32
	if s.moveTimedOut() && s.beside.NodeOrdinal >= 0 {
		away = []int32{int32(s.beside.NodeOrdinal)}
	}
	n := c.evicting(row)
	reason := n.Drain.Reason(n.Name)
	if s.isUpdating() && row == s.last {
		reason = api.NewReason(api.ReasonMakesRoom, api.InstanceName(c.job.Name, r.task.Name, s.number), n.Name)
	}
	begun := c.replace(replacement{slot: s, order: r.task.Migrate.Order, as: as, reason: reason,
		place: func() (int, grant, bool) { return nodes.next(as, s.number, away) }})
	if !begun && !c.full {
		c.cannotLeave(r, s, row, api.NewReason(api.ReasonNoOtherNode), true)
	}
	if begun && s.next == slotStarting {
		_, deadline := r.task.MigrateTimes()
		c.wake(time.Unix(0, c.options.Now).Add(deadline))
	}
	return begun
}

// movedAtOldVersion reports whether the replacement was placed by a drain and runs the same outdated version as the
// original instance. Normally, the rolling update moves outdated instances off draining nodes. While the deployment is
// on hold, the update makes no progress, so the drain moves them itself.
func (c *reconciler) movedAtOldVersion(r *request, holder, successor *api.AllocationRow) bool {
	return successor.Version == holder.Version && holder.Version != c.job.Version && c.evicting(holder) != nil &&
		c.evicting(successor) == nil && !c.job.Type.EveryNode() &&
		(c.state.Deployment(c.job.Name).OnHold(r.task.Name) || c.heldByRelease(r.task))
}

// reportHeldUpdate reports an instance that is stuck on a draining node because the deployment is on hold and there is
// no working version to use for its replacement.
func (c *reconciler) reportHeldUpdate(r *request, slots []slot) {
	if r.before != nil || !c.state.Deployment(c.job.Name).OnHold(r.task.Name) {
		return
	}
	for i := range slots {
		if s := &slots[i]; s.state == slotOutdated && c.evicting(s.last) != nil {
			c.result.Status = api.EvalBlocked
			c.report(api.ReasonDrainUpdate, c.evicting(s.last).Name,
				api.InstanceName(c.job.Name, r.task.Name, s.number))
			return
		}
	}
}

// cannotLeave records why an instance cannot be migrated yet. If the filters flag is set, the explanation also says why
// the other nodes were rejected.
func (c *reconciler) cannotLeave(r *request, s *slot, row *api.AllocationRow, why api.Reason, filters bool) {
	note := api.NewReason(api.ReasonCannotLeave, api.InstanceName(c.job.Name, r.task.Name, s.number),
		c.view.nodes[row.NodeOrdinal].Name, why)
	if e, fresh := c.addNote(r.task, note); fresh && filters {
		r.explainSlot(e, s.number)
	}
}

// moveStatus returns what a migration is currently waiting for.
func (c *reconciler) moveStatus(r *request, s *slot) api.Reason {
	name := api.InstanceName(c.job.Name, r.task.Name, s.number)
	for i := range c.result.Placements {
		if p := &c.result.Placements[i]; p.Task == r.task.Name && p.Slot == s.number {
			return api.NewReason(api.ReasonAwaitStart, name, c.view.nodes[c.view.ordinal(p.Node)].Name)
		}
	}
	if s.state == slotStopping || s.next == slotStopping || s.beside == nil || s.beside.NodeOrdinal < 0 {
		return c.waitsFor(r.task, s)
	}
	if s.beside.Phase != api.PhaseRunning {
		return api.NewReason(api.ReasonAwaitStart, name, c.view.nodes[s.beside.NodeOrdinal].Name)
	}
	return api.NewReason(api.ReasonAwaitHealth, name, c.view.nodes[s.beside.NodeOrdinal].Name)
}
