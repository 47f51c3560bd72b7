package scheduler

import (
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// place fills vacant slots in ascending order and marks them slotStarting. It returns an explanation if any instances
// are still missing, and nil otherwise.
func (c *reconciler) place(r *request, slots []slot) *api.Explanation {
	wanted := len(slots)
	var vacant, waiting, later int
	var failed []uint32
	for _, s := range slots {
		switch s.state {
		case slotVacant, slotPrevious:
			vacant++
		case slotWaiting:
			waiting++
		case slotRetry:
			later++
		case slotFailed:
			failed = append(failed, s.number)
		case slotDone, slotIgnored:
			wanted--
		}
	}
	if c.job.Type.EveryNode() {
		return c.placeOnNodes(r, slots, wanted, later, failed)
	}
	if vacant > 0 {
		vacant -= c.fill(r, slots, slotVacant)
		if r.before != nil {
			vacant -= c.fill(r.before, slots, slotPrevious)
		}
	}
	if c.full || vacant+len(failed)+later == 0 {
		return nil
	}
	e := &api.Explanation{Task: r.task.Name, Wanted: wanted, Placed: wanted - vacant - waiting - later - len(failed)}
	if len(failed) > 0 {
		e.Note = c.failedNote(r.task, failed)
		c.messages = append(c.messages, e.Note)
	}
	if later > 0 {
		e.Retry = c.scheduleRetry(r.task, slots)
		c.messages = append(c.messages, e.Retry.Reason())
	}
	if vacant > 0 {
		c.result.Status = api.EvalBlocked
		c.report(reason.NotPlaced.New(r.task.Name, vacant, wanted))
		c.makeRoom(r, slots, e)
	}
	return e
}

// makeRoom records in e why slots are still vacant, and stops other instances if that would free enough capacity.
// For a slot that needs the previous version, it uses that version's requirements.
func (c *reconciler) makeRoom(r *request, slots []slot, e *api.Explanation) {
	i := slices.IndexFunc(slots, func(s slot) bool { return s.state == slotVacant || s.state == slotPrevious })
	first, as := &slots[i], r
	if first.state == slotPrevious {
		as = r.before
	}
	if !c.withinQuota(as, first) {
		as.explainQuota(e, c.quota)
		c.reclaimQuota(as)
		return
	}
	if l := as.awaitedLock(); l != nil {
		waiting, advice := as.waitingForLock(l)
		waiting.explain(e)
		e.Note = reason.Join(e.Note, advice)
		return
	}
	as.explainSlot(e, first.number)
	if w := c.whole; w != nil && w.placesOn() < 0 {
		e.Note = reason.Join(e.Note, w.displacePreviews())
	} else {
		c.preemptForSlots(r, slots, slotVacant, e)
		c.preemptForSlots(r.before, slots, slotPrevious, e)
	}
	c.unplaced = append(c.unplaced, as.forSlot(first.number))
}

// preemptForSlots makes room for the slots that are still in the given state after fill. r may be nil if there are no
// such slots.
func (c *reconciler) preemptForSlots(r *request, slots []slot, vacant slotState, e *api.Explanation) {
	var left []uint32
	for i := range slots {
		if slots[i].state == vacant {
			left = append(left, slots[i].number)
		}
	}
	if len(left) > 0 && r.awaitedLock() == nil {
		c.preempt(r, len(left), func(i int) iter.Seq[int] { return r.forSlot(left[i]).feasibleNodes() }, e)
	}
}

// placer selects nodes for a sequence of slots. It reuses its ranking as long as consecutive slots share the same
// request.
type placer struct {
	c       *reconciler
	ranking *ranking
}

// next reserves resources for a slot on the best node; see ranking.nextAvoiding. Whatever the scores say, it also
// avoids the node that has all the other instances of a service. The task's counts must be up to date.
func (p *placer) next(r *request, slot uint32, avoid []int32) (node int, given grant, ok bool) {
	if sole := r.nodeOfRemainingInstances(); sole >= 0 {
		avoid = append(slices.Clip(avoid), sole)
	}
	r = r.forSlot(slot).awayFromSiblings()
	if p.ranking == nil || p.ranking.request != r {
		p.ranking = p.c.rank(r)
	}
	return p.ranking.nextAvoiding(avoid)
}

// manyPlacements is the threshold at which fill preallocates the plan for all remaining slots instead of growing it
// incrementally.
const manyPlacements = 16

// fill places instances in the vacant slots that are in the given state. It stops when all of those slots are filled,
// no node has room, or the plan is full.
func (c *reconciler) fill(r *request, slots []slot, vacant slotState) (placed int) {
	if r.awaitedLock() != nil {
		return 0
	}
	restore := discountHolders(slots, nil)
	defer restore()
	r.count(c.rows, c.result.Placements)
	nodes := placer{c: c}
	for i := range slots {
		s := &slots[i]
		if s.state != vacant {
			continue
		}
		if !c.withinQuota(r, s) || r.awaitedLock() != nil {
			continue
		}
		if c.budget == 0 {
			c.full = true
			break
		}
		if c.awaitsSecondNode(r, s) {
			// Count the slot as placed, so that the caller doesn't make room for it a second time.
			s.state = slotIgnored
			placed++
			continue
		}
		node, given, ok := nodes.next(r, s.number, s.retry.avoid(c.view))
		if ok {
			if placed == manyPlacements {
				c.result.Placements = slices.Grow(c.result.Placements, min(len(slots)-i, c.budget))
			}
			c.put(r, s, node, given)
			placed++
		} else if !r.forSlot(s.number).narrowed {
			break // the remaining slots do not fit either
		}
	}
	return placed
}

// put adds a placement to the plan and returns the placement. The plan must not be full.
func (c *reconciler) put(r *request, s *slot, node int, given grant) *model.Placement {
	c.takeBudget()
	r.takeLocks(c.view.nodes[node])
	p := model.Placement{Task: r.task.Name, Slot: s.number, Version: r.job.Version, Node: c.view.nodes[node].ID,
		Held: r.task.Reserved(), Ports: given.ports, Devices: given.devices}
	if s.last != nil {
		p.Replaces = s.last.ID
	}
	if s.retry != nil {
		p.Tracker = s.retry.tracker
		c.reportSameNode(r.task, s, node)
	}
	p.Beside = s.absent != nil
	c.result.Placements = append(c.result.Placements, p)
	c.quota.Used = c.quota.Used.AddInstances(1, p.Held)
	c.shares.charge(r.job.Name, p.Held, p.Devices)
	if c.shares.turnIsOver(r.job.Name) {
		c.budget = 0
	}
	if c.capacity != nil {
		c.capacity.Take(node, p.Held)
	}
	if s.state == slotPrevious {
		s.state = slotIgnored
	} else {
		s.state = slotStarting
	}
	return &c.result.Placements[len(c.result.Placements)-1]
}

// grantOn reserves resources for an instance on a node. ok is false if the instance does not fit.
func (r *request) grantOn(node int) (given grant, ok bool) {
	if !r.fits(node) {
		return grant{}, false
	}
	given.ports, ok = r.bindPorts(node)
	if !ok {
		return grant{}, false
	}
	given.devices = r.claim(node)
	r.assign(node, given)
	return given, true
}

// placeOn returns a function that reserves resources on the given node. ok is false if the instance does not fit there.
func (c *reconciler) placeOn(r *request, id string) func() (node int, given grant, ok bool) {
	return func() (node int, given grant, ok bool) {
		node = c.view.ordinal(id)
		if node >= len(c.view.nodes) || c.view.nodes[node].ID != id {
			return 0, grant{}, false // The node has been removed.
		}
		if !r.feasible.has(node) || r.awaitedLock() != nil {
			return 0, grant{}, false
		}
		r.count(c.rows, c.result.Placements)
		given, ok = r.grantOn(node)
		return node, given, ok
	}
}
