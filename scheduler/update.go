package scheduler

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// updateProgress groups a task's slots by update status.
type updateProgress struct {
	underWay bool  // some instances still run an older version
	current  int   // number of slots with an instance of the current version
	unready  bool  // an instance of the current version is not healthy
	busy     []int // slots in transition: their instance is starting, stopping, unhealthy or missing
	healthy  []int // slots with a healthy instance of an older version and no successor
	// unhealthy lists the slots whose outdated instance is unhealthy and can therefore be replaced without causing
	// downtime.
	unhealthy []int
}

// update advances the task's rolling update. If the task has to wait for dependencies, no new instances are started.
//
// At most max_parallel slots are in transition at once. A slot is in transition if its new instance is unhealthy,
// failed or missing, even if it was previously healthy. This limits how many slots a broken version can take down.
// Slots that never had an instance are not counted, because updating them causes no downtime.
func (c *reconciler) update(r *request, slots []slot, waits bool) {
	p := c.updateProgress(slots)
	if waits {
		return
	}
	d := c.state.Deployment(c.job.Name)
	switch {
	case !p.underWay:
		c.reportLeftovers(r.task, slots)
	case failed(d): // The update can't continue until the user submits a new version or resumes the deployment.
		c.report(reason.UpdateFailed.New(c.job.Version))
	case d != nil && d.Status == api.DeploymentPaused:
		c.result.Status = api.EvalBlocked
		c.report(reason.UpdatePaused.New(c.job.Version))
	case d.Unpromoted(r.task.Name):
		c.startCanaries(r, slots, &p, d.Task(r.task.Name).Canaries)
	default:
		c.replaceOlder(r, slots, &p)
	}
}

// updateProgress groups the slots by update status.
func (c *reconciler) updateProgress(slots []slot) (p updateProgress) {
	for i := range slots {
		s := &slots[i]
		older := s.state == slotOutdated
		p.underWay = p.underWay || older || c.oldIsStopping(s)
		switch {
		case older && s.hasTwo() && !s.isUpdating():
			// The slot has two instances because one is still stopping or a drain is migrating it.
			p.busy = append(p.busy, i)
		case older && s.next == slotHealthy:
			p.current++
		case s.state == slotDisconnected && c.job.Type.EveryNode(): // system jobs do not wait for disconnected nodes
			p.current++
		case older && c.successorFailed(s), older && s.next == slotStarting,
			s.state == slotStarting, s.broken():
			p.current++
			p.unready = true
			p.busy = append(p.busy, i)
		case older && s.last.Proven():
			p.healthy = append(p.healthy, i)
		case older:
			p.unhealthy = append(p.unhealthy, i)
		case s.state == slotHealthy, s.state == slotDisconnected:
			p.current++
		case s.missing():
			p.busy = append(p.busy, i)
		}
	}
	return p
}

// successorFailed reports whether the slot's replacement instance, which runs the new version, has failed. Resuming the
// deployment gives the slot another attempt.
func (c *reconciler) successorFailed(s *slot) bool {
	if s.next != slotFailed || s.beside.Version == s.last.Version {
		return false
	}
	d := c.state.Deployment(c.job.Name)
	return d == nil || !time.Unix(0, s.beside.CreatedAt).Before(d.Since)
}

// oldIsStopping reports whether an outdated instance in the slot is stopping.
func (c *reconciler) oldIsStopping(s *slot) bool {
	if s.state == slotStopping && s.last.Version != c.job.Version {
		return true
	}
	return s.next == slotStopping && s.beside.Version != c.job.Version
}

// replaceOlder replaces as many outdated instances as the limit allows. Unhealthy instances are replaced first to
// minimize disruption to healthy ones.
func (c *reconciler) replaceOlder(r *request, slots []slot, p *updateProgress) {
	next := takeUpToLimit(r.task.Update.MaxParallel, len(p.busy), p.unhealthy, standbysFirst(slots, p.healthy))
	c.replaceInOrder(r, slots, c.reload(r, slots, next))
	c.completePair(r, slots, p, next)
	old := slices.IndexFunc(slots, func(s slot) bool { return s.state == slotOutdated })
	if old >= 0 && len(p.busy) == 0 && slots[old].next != slotStarting && c.keepsForTrial(r.task, slots, &slots[old]) {
		c.waitInUpdate(reason.AwaitTrial.New())
	} else if waits := append(p.busy, next...); len(waits) > 0 {
		c.waitInUpdate(c.waitsFor(r.task, &slots[waits[0]]))
	} else {
		c.reportLeftovers(r.task, slots)
	}
}

// standbysFirst reorders slots that have an instance. A primary goes last, so that it fails over only once.
func standbysFirst(slots []slot, some []int) []int {
	var standbys, others []int
	for _, i := range some {
		if slots[i].last.Standby() {
			standbys = append(standbys, i)
		} else {
			others = append(others, i)
		}
	}
	return append(standbys, others...)
}

// waitInUpdate reports what the update is waiting for and keeps the evaluation open.
func (c *reconciler) waitInUpdate(what api.Reason) {
	c.result.Status = api.EvalBlocked
	c.report(reason.Updating.New(c.job.Version, what))
}

// stopOlder stops the outdated instances in the given slots. If an instance's replacement would not fit, it is left
// running and an explanation is added to the plan.
func (c *reconciler) stopOlder(r *request, slots []slot, next []int, why api.Reason) {
	stays := api.Explanation{Task: r.task.Name, Wanted: len(next)}
	var first *slot // the first one whose outdated instance has to be left running
	r.count(c.rows, c.result.Placements)
	quota, ask := c.quotaAfterStops(r, slots), r.task.Reserved()
	for _, i := range next {
		s := &slots[i]
		if c.keepsForTrial(r.task, slots, s) {
			stays.Wanted--
			continue
		}
		freed := quotaWithout(quota, s.last)
		begun := c.replace(replacement{slot: s, order: api.OrderStopFirst, as: r, reason: why,
			place: func() (int, grant, bool) {
				own := r.forSlot(s.number)
				return 0, grant{}, freed.Fits(ask) && c.mayStopFirst(r, own, s.last)
			}})
		if begun {
			stays.Placed++
			quota.Used = freed.Used.AddInstances(1, ask)
		} else if !c.full {
			if stays.Note == "" {
				first = s
				stays.Note = reason.NoRoomForNew.New(api.InstanceName(c.job.Name, r.task.Name, s.number))
				if !freed.Fits(ask) {
					r.explainQuota(&stays, freed)
				}
			}
		}
	}
	if stays.Placed < stays.Wanted && !c.full {
		if !stays.OverQuota() {
			if c.displacePreviewsForSwap(r, first) {
				return
			}
			r.explainSlot(&stays, first.number)
		}
		c.result.Explanations = append(c.result.Explanations, stays)
	}
}

// mayStopFirst reports whether an outdated instance may stop before its replacement is placed. It may if it is not
// worth keeping, or if the replacement can expect to find room. own is the request for the instance's slot.
func (c *reconciler) mayStopFirst(r, own *request, old *model.AllocationRow) bool {
	if !r.worthKeeping(old) {
		return true
	}
	hasNoNode := own.narrowed && own.feasible.empty()
	if c.preemptsByPriority(r) && !hasNoNode {
		return true
	}
	return own.canReplace(old)
}

// worthKeeping reports whether an outdated instance is better than none. A healthy instance always is. On a full disk,
// an unhealthy instance is kept too, because users can run commands in it to delete files.
func (r *request) worthKeeping(old *model.AllocationRow) bool {
	if old.Health == api.HealthHealthy {
		return true
	}
	runs := old.Phase == api.PhaseRunning && old.NodeOrdinal >= 0
	return runs && r.view.nodes[old.NodeOrdinal].Drivers[r.task.Driver].Fault == api.FaultFull
}

// startSuccessors places replacements alongside the instances in the given slots. It returns the slots whose
// replacements don't fit. It avoids putting all instances of a service on one node if room can be made on another node.
// That rule doesn't apply to canaries.
func (c *reconciler) startSuccessors(r *request, slots []slot, next []int, canaries bool) (rest []int) {
	if len(next) == 0 {
		return nil
	}
	restore := discountHolders(slots, next)
	defer restore()
	r.count(c.rows, c.result.Placements)
	nodes := placer{c: c}
	for n, i := range next {
		s := &slots[i]
		if sole := r.forSlot(s.number).confinedTo(); sole >= 0 && !canaries && s.absent == nil {
			if r.freesOtherNodeSoon(slots, sole) || c.displacePreviews(r, s) {
				return nil
			}
			if r.task.Update.Order != api.OrderStartFirst && r.freesOtherNode(s.last, sole) {
				return []int{i} // The remaining slots wait for this one.
			}
		}
		place := func() (int, grant, bool) { return nodes.next(r, s.number, s.nextRetry.avoid(c.view)) }
		if !c.replace(replacement{slot: s, order: api.OrderStartFirst, as: r, place: place}) {
			return next[n:]
		}
	}
	return nil
}

// discountHolders temporarily marks the instances being replaced as stopping. Call restore to undo this. If the old
// instances were still counted, scoring would steer the replacements away from their nodes, and an evenly spread task
// could end up unbalanced.
func discountHolders(slots []slot, next []int) (restore func()) {
	leaving := slices.Clone(next)
	for i := range slots {
		if slots[i].isUpdating() {
			leaving = append(leaving, i)
		}
	}
	mark := func(desired api.Desired) {
		for _, i := range leaving {
			slots[i].last.Desired = desired
		}
	}
	mark(api.DesiredStop)
	return func() { mark(api.DesiredRun) }
}

// explainNoRoomForBoth records that the remaining slots could not be updated because there is no room to run the old
// and new instances side by side. The key argument is the task file setting that requires them to overlap.
func (c *reconciler) explainNoRoomForBoth(r *request, slots []slot, next, rest []int, key string) {
	if len(rest) == 0 || c.full {
		return
	}
	e := api.Explanation{Task: r.task.Name, Wanted: len(next), Placed: len(next) - len(rest),
		Note: reason.NoRoomForBoth.New(key)}
	if s := &slots[rest[0]]; c.withinQuota(r, s) {
		r.explainSlot(&e, s.number)
	} else {
		e.Note = reason.NoQuotaForBoth.New(key)
		r.explainQuota(&e, c.quota)
	}
	c.result.Explanations = append(c.result.Explanations, e)
}

// reportLeftovers keeps the evaluation open if the task has no outdated instances but still has unfinished work. This
// happens when a replacement is still starting, for example after a canceled drain. It also happens when this plan has
// just placed instances of the previous version and the canaries have to wait for them. Rebalance moves are reported
// separately.
func (c *reconciler) reportLeftovers(t *api.Task, slots []slot) {
	two := slices.IndexFunc(slots, func(s slot) bool {
		if s.next != slotStarting || !s.upToDate() {
			return false
		}
		return c.evicting(s.last) == nil && c.moveOf(s.last.ID) == nil
	})
	if two >= 0 {
		c.result.Status = api.EvalBlocked
		c.messages = append(c.messages, c.waitsFor(t, &slots[two]))
		return
	}
	filled := slices.IndexFunc(slots, func(s slot) bool { return s.state == slotIgnored })
	if filled < 0 || c.job.Type.EveryNode() {
		return
	}
	if c.state.Deployment(c.job.Name).Unpromoted(t.Name) {
		c.waitInUpdate(c.waitsFor(t, &slots[filled]))
	}
}

// outdated reports whether the instance is from an older job version and its task has since changed. row may be nil.
func (c *reconciler) outdated(r *request, row *model.AllocationRow) bool {
	if row == nil || row.Version == c.job.Version {
		return false
	}
	return !c.unchanged(r, row) || c.needsReload(r, row)
}
