package scheduler

import "cube/api"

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
	return firstFree(max(1, m.MaxParallel), busy, p.unhealthy, p.healthy, p.last)
}

// drainProgress groups the slots by migration status.
func (c *reconciler) drainProgress(r *request, slots []slot) (p drainProgress) {
	for i := range slots {
		s := &slots[i]
		switch {
		case s.broken(), s.state == slotWaiting && s.last != nil,
			// The rolling update handles instances that are both outdated and unhealthy.
			s.state == slotOutdated && r.before == nil && s.last.Health != api.HealthHealthy && c.leaving(r, s) == nil:
			p.failed = append(p.failed, i)
		case s.state == slotIgnored, s.missing():
			p.pending = append(p.pending, i)
		// The instance was placed by this plan.
		case (s.state == slotStarting || s.state == slotHealthy) && (s.last == nil || !s.last.Live()):
			p.pending = append(p.pending, i)
		case s.state == slotStarting, s.state == slotHealthy, s.state == slotOutdated:
			list := c.listOfStaying(r.task, s, &p)
			if row := c.leaving(r, s); row != nil {
				list = p.listOfLeaving(s, row, r.task.Migrate.Order)
			}
			if list != nil {
				*list = append(*list, i)
			}
		}
	}
	return p
}

// listOfStaying classifies a slot that is not being drained. It returns the list in p that the slot belongs in, or nil
// if the slot does not affect the drain.
func (c *reconciler) listOfStaying(t *api.Task, s *slot, p *drainProgress) *[]int {
	unhealthy := s.last.Health != api.HealthHealthy
	switch {
	case s.isUpdating() && (!unhealthy || s.next == slotHealthy):
		return nil
	case s.isUpdating():
		return &p.failed
	case !unhealthy && (!s.hasTwo() || s.next == slotStopping):
		return nil
	case !s.hasTwo() && c.healthyBy(t, s.last) <= c.options.Now:
		return &p.failed
	}
	return &p.pending
}

// listOfLeaving classifies a slot that is being drained. It returns the list that the slot belongs in, or nil if the
// slot's instance cannot move yet.
func (p *drainProgress) listOfLeaving(s *slot, leaving *api.AllocationRow, order string) *[]int {
	unhealthy := s.last.Health != api.HealthHealthy
	switch {
	case s.isUpdating() && unhealthy && leaving == s.beside && s.next == slotHealthy && order == api.OrderStartFirst:
		return &p.serving
	case s.isUpdating() && !(unhealthy && leaving == s.last):
		return &p.last
	case s.isUpdating():
		return &p.unhealthy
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
