package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// evicting returns the instance's node if a drain is evicting the instance, and nil otherwise.
func (c *reconciler) evicting(row *model.AllocationRow) *api.Node {
	if row == nil || row.NodeOrdinal < 0 {
		return nil
	}
	n := c.view.nodes[row.NodeOrdinal]
	if !n.Evicts(c.job.Type) {
		return nil
	}
	if n.AwaitsReboot() && n.KeepsForReboot(c.state.JobVersion(row.Job, row.Version), row.Task) {
		return nil
	}
	if c.state.AwaitsSwitchover(row.ID) {
		return nil
	}
	return n
}

// instanceToDrain returns the instance in a slot that the drain must migrate, or nil. Outdated instances are
// normally left to the rolling update. The drain only migrates them if the deployment is on hold and a previous version
// is available.
func (c *reconciler) instanceToDrain(r *request, s *slot) *model.AllocationRow {
	outdated := s.state == slotOutdated
	occupied := s.upToDate() || outdated
	if !occupied || !s.lastIsLive() {
		return nil
	}
	canMove := !outdated || r.before != nil
	if canMove && c.evicting(s.last) != nil {
		return s.last
	}
	if !s.hasSuccessor() || c.evicting(s.beside) == nil {
		return nil
	}
	if outdated && !c.state.Deployment(c.job.Name).IsBlocked(r.task.Name) {
		return nil
	}
	return s.beside
}

// drain advances the migration of the task's instances off draining nodes, subject to the limits in the migrate block.
// It also reports what the remaining instances are waiting for.
func (c *reconciler) drain(r *request, slots []slot) {
	draining := c.view.set("drain", func(n *api.Node) bool { return n.Drain.Active() })
	if c.full || c.job.Type.EveryNode() || draining.empty() {
		return
	}
	if !slices.ContainsFunc(slots, func(s slot) bool { return c.instanceToDrain(r, &s) != nil }) {
		c.reportBlockedUpdate(r, slots)
		return
	}
	c.result.Status = api.EvalBlocked
	c.abandonLate(r, slots)
	p := c.drainProgress(r, slots)
	c.wakeForLate(r.task, slots, &p)
	nodes := &placer{c: c}
	r.count(c.rows, c.result.Placements)
	for _, i := range p.next(r.migrate()) {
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
		c.cannotLeave(r, s, s.last, reason.NewFailed.New(), false)
	}
	if len(p.serving) > 0 {
		s := &slots[p.serving[0]]
		old := reason.OldInstance.New(api.InstanceName(c.job.Name, r.task.Name, s.number))
		c.cannotLeave(r, s, s.beside, reason.AwaitHealth.New(old, ""), false)
	}
	switch {
	case len(p.moving) > 0:
		s := &slots[slices.Min(p.moving)]
		c.report(reason.Draining.New(c.drainingNodeName(s), c.moveStatus(r, s)))
	case len(p.pending) > 0:
		c.report(reason.DrainWaits.New(c.waitsFor(r.task, &slots[p.pending[0]])))
	case len(p.failed) > 0 && r.migrate().Order == api.OrderStopFirst:
		c.report(reason.DrainWaits.New(c.waitsFor(r.task, &slots[p.failed[0]])))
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
	row, as := c.instanceToDrain(r, s), r
	if s.state == slotOutdated && row == s.last {
		as = r.before
	}
	if !c.quotaAllowsMove(as, s, r.migrate().Order) {
		c.cannotLeave(r, s, row, reason.OverQuota.New(string(c.job.RootNamespace())), false)
		return false
	}
	if r.migrate().Order == api.OrderStartFirst && c.awaitsSecondNode(as, s) {
		return false
	}
	away := s.nextRetry.avoid(c.view)
	if s.moveTimedOut() && s.beside.NodeOrdinal >= 0 {
		away = slices.Insert(away, 0, int32(s.beside.NodeOrdinal))
	}
	n := c.evicting(row)
	why := n.Drain.Reason(n.Name)
	if s.isUpdating() && row == s.last {
		why = reason.MakesRoom.New(api.InstanceName(c.job.Name, r.task.Name, s.number), n.Name)
	}
	begun := c.replace(replacement{slot: s, order: r.migrate().Order, as: as, reason: why,
		place: func() (int, grant, bool) { return nodes.next(as, s.number, away) }})
	if !begun {
		if w := c.whole; w != nil && w.node < 0 {
			w.displacePreviews()
		}
		if !c.full && !c.displacePreviews(as, s) {
			c.cannotLeave(r, s, row, reason.NoOtherNode.New(), true)
		}
		return false
	}
	if s.next == slotStarting {
		_, deadline := r.task.MigrateTimes()
		c.wake(time.Unix(0, c.options.Now).Add(deadline))
	}
	return true
}

// movedAtOldVersion reports whether the replacement was placed by a drain and runs the same outdated version as the
// original instance. Normally, the rolling update moves outdated instances off draining nodes. While the deployment is
// on hold, the update makes no progress, so the drain moves them itself.
func (c *reconciler) movedAtOldVersion(r *request, holder, successor *model.AllocationRow) bool {
	sameOldVersion := successor.Version == holder.Version && holder.Version != c.job.Version
	if !sameOldVersion {
		return false
	}
	leavesDrainingNode := c.evicting(holder) != nil && c.evicting(successor) == nil
	if !leavesDrainingNode || c.job.Type.EveryNode() {
		return false
	}
	return c.state.Deployment(c.job.Name).IsBlocked(r.task.Name) || c.job.WaitsForRelease(r.task.Name)
}

// reportBlockedUpdate reports an instance that is stuck on a draining node because the deployment is blocked and there
// is no working version to use for its replacement.
func (c *reconciler) reportBlockedUpdate(r *request, slots []slot) {
	if r.before != nil || !c.state.Deployment(c.job.Name).IsBlocked(r.task.Name) {
		return
	}
	for i := range slots {
		if s := &slots[i]; s.state == slotOutdated && c.evicting(s.last) != nil {
			c.result.Status = api.EvalBlocked
			c.report(reason.DrainUpdate.New(c.evicting(s.last).Name,
				api.InstanceName(c.job.Name, r.task.Name, s.number)))
			return
		}
	}
}

// cannotLeave records why an instance cannot be migrated yet. If the filters flag is set, the explanation also says why
// the other nodes were rejected.
func (c *reconciler) cannotLeave(r *request, s *slot, row *model.AllocationRow, why api.Reason, filters bool) {
	note := reason.CannotLeave.New(api.InstanceName(c.job.Name, r.task.Name, s.number),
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
			return reason.AwaitStart.New(reason.FromText(name), c.view.nodes[c.view.ordinal(p.Node)].Name)
		}
	}
	stopping := s.state == slotStopping || s.next == slotStopping
	besideOnNode := s.beside != nil && s.beside.NodeOrdinal >= 0
	if stopping || !besideOnNode {
		return c.waitsFor(r.task, s)
	}
	if s.beside.Phase != api.PhaseRunning {
		return reason.AwaitStart.New(reason.FromText(name), c.view.nodes[s.beside.NodeOrdinal].Name)
	}
	return reason.AwaitHealth.New(reason.FromText(name), c.view.nodes[s.beside.NodeOrdinal].Name)
}

// drainProgress groups a task's slots by migration status while the task has instances on draining nodes.
type drainProgress struct {
	moving  []int // the replacement is starting
	pending []int // the instance is missing, or was placed on another node but is not healthy yet
	failed  []int // there is no healthy instance, and none is expected soon
	stuck   []int // the instance must migrate, but its replacement failed
	serving []int // the canary must migrate, but it is the slot's only healthy instance

	unhealthy []int // the instance must migrate and is unhealthy, so migrating it causes no downtime
	healthy   []int // the instance must migrate and is healthy
	// last holds the slots to migrate last, either because a replacement missed its health deadline or because a canary
	// must be stopped first.
	last []int
}

// next returns the slots to start migrating now. At most m.MaxParallel slots migrate concurrently. A slot counts as
// migrating until its new instance becomes healthy or misses its deadline.
//
// With stop-first, each migration causes downtime, so every slot without a healthy instance counts toward the limit.
// With start-first, a slot whose instance is still starting also counts, since it was probably just migrated. However,
// start-first ignores failed slots. Otherwise, one broken instance could block the drain until its deadline.
func (p *drainProgress) next(m api.Migrate) []int {
	busy := len(p.moving) + len(p.pending)
	if m.Order == api.OrderStopFirst {
		busy += len(p.failed) + len(p.stuck)
	}
	return takeUpToLimit(max(1, m.MaxParallel), busy, p.unhealthy, p.healthy, p.last)
}

// drainProgress groups the slots by migration status.
func (c *reconciler) drainProgress(r *request, slots []slot) (p drainProgress) {
	for i := range slots {
		s := &slots[i]
		switch {
		case s.broken(), s.state == slotWaiting && s.last != nil, c.leftToUpdate(r, s):
			p.failed = append(p.failed, i)
		case s.state == slotIgnored, s.missing():
			p.pending = append(p.pending, i)
		// The instance was placed by this plan.
		case s.upToDate() && !s.lastIsLive():
			p.pending = append(p.pending, i)
		case s.upToDate(), s.state == slotOutdated:
			list := c.listOfStaying(r.task, s, &p)
			if row := c.instanceToDrain(r, s); row != nil {
				list = p.listOfLeaving(s, row, r.migrate().Order)
			}
			if list != nil {
				*list = append(*list, i)
			}
		}
	}
	return p
}

// leftToUpdate reports whether the slot's instance is outdated and unhealthy, and the drain doesn't migrate it. The
// rolling update handles such instances.
func (c *reconciler) leftToUpdate(r *request, s *slot) bool {
	if s.state != slotOutdated || r.before != nil {
		return false
	}
	return s.last.Health != api.HealthHealthy && c.instanceToDrain(r, s) == nil
}

// listOfStaying classifies a slot that is not being drained. It returns the list in p that the slot belongs in, or nil
// if the slot does not affect the drain.
func (c *reconciler) listOfStaying(t *api.Task, s *slot, p *drainProgress) *[]int {
	unhealthy := s.last.Health != api.HealthHealthy
	if s.isUpdating() {
		if unhealthy && s.next != slotHealthy {
			return &p.failed
		}
		return nil
	}
	switch {
	case !unhealthy && !s.hasSuccessor():
		return nil
	case !s.hasTwo() && c.healthyBy(t, s.last) <= c.options.Now:
		return &p.failed
	}
	return &p.pending
}

// listOfLeaving classifies a slot that is being drained. It returns the list that the slot belongs in, or nil if the
// slot's instance cannot move yet.
func (p *drainProgress) listOfLeaving(s *slot, leaving *model.AllocationRow, order string) *[]int {
	unhealthy := s.last.Health != api.HealthHealthy
	if s.isUpdating() {
		onlyCanaryServes := unhealthy && s.next == slotHealthy
		switch {
		case onlyCanaryServes && leaving == s.beside && order == api.OrderStartFirst:
			return &p.serving
		case unhealthy && leaving == s.last:
			return &p.unhealthy
		}
		return &p.last
	}
	switch {
	case s.next == slotStopping && !unhealthy && s.beside.Replaces == s.last.ID:
		return nil // the replacement was just stopped
	case s.hasTwo():
		return &p.moving
	case s.next == slotFailed && s.beside.Version == s.last.Version:
		return &p.stuck
	case unhealthy:
		return &p.unhealthy
	case s.moveTimedOut():
		return &p.last
	}
	return &p.healthy
}

// moveTimedOut reports whether the slot's last migration was abandoned because the replacement did not become healthy
// in time.
func (s *slot) moveTimedOut() bool {
	return s.next == slotVacant && s.beside != nil && s.beside.Version == s.last.Version
}

// healthyBy returns the health deadline for a migrated instance, in Unix nanoseconds.
func (c *reconciler) healthyBy(t *api.Task, row *model.AllocationRow) int64 {
	_, deadline := t.MigrateTimes()
	return max(row.CreatedAt, row.ProgressAt) + int64(deadline)
}

// abandonLate stops replacements that missed their health deadline so that they don't block other migrations.
func (c *reconciler) abandonLate(r *request, slots []slot) {
	for i := range slots {
		s := &slots[i]
		row := c.instanceToDrain(r, s)
		successorStarts := s.next == slotStarting && s.beside != nil
		if row == nil || !successorStarts {
			continue
		}
		if s.isUpdating() || s.state == slotStarting {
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
		c.abandon(s, reason.NotHealthyOn.New(where, deadline))
		if row == s.last {
			c.cannotLeave(r, s, s.last, reason.NewNotHealthy.New(where, deadline), false)
		}
	}
}

// wakeForLate schedules an evaluation at the health deadline of each instance that is blocking the drain.
func (c *reconciler) wakeForLate(t *api.Task, slots []slot, p *drainProgress) {
	for _, i := range p.pending {
		s := &slots[i]
		mayBeLate := s.state == slotStarting || s.state == slotOutdated
		if mayBeLate && s.lastIsLive() {
			c.wake(time.Unix(0, c.healthyBy(t, s.last)))
		}
	}
}
