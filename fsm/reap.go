package fsm

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Retention limits. They are based on counts rather than age, so that the state cannot grow without bound.
const (
	keptEnded       = 3  // terminal allocations to keep for each slot
	keptEvaluations = 10 // evaluations to keep for each job
	maxReaped       = 1000
)

// Reap deletes the rows returned by Snapshot.Garbage, skipping any that are no longer eligible for deletion. An empty
// Reap only advances the logical clock.
type Reap struct {
	Allocations []api.ID `json:",omitempty"`
	Evaluations []api.ID `json:",omitempty"`
	Jobs        []string `json:",omitempty"` // stopped jobs to purge and launched jobs to delete
	Nodes       []string `json:",omitempty"`
}

// apply deletes allocations first, because a job or node cannot be deleted while it still has allocations.
func (b *Reap) apply(s *state, _ string) Result {
	if n := len(b.Allocations) + len(b.Evaluations) + len(b.Jobs) + len(b.Nodes); n > maxReaped {
		return refused(s.index, api.Errorf(api.CodeTooLarge, "a log entry can delete at most %d objects, got %d",
			maxReaped, n))
	}
	for _, id := range b.Allocations {
		if a, ok := s.allocations.get(id); ok && s.reapable(&a) {
			s.deleteAllocation(a)
		}
	}
	for _, id := range b.Evaluations {
		if s.surplusEvaluation(id) {
			s.deleteEvaluation(id)
		}
	}
	expired := s.expiredAmong(b.Jobs)
	for _, name := range b.Jobs {
		if expired[name] && s.removable(name) {
			s.removeChild(name)
		} else {
			s.purgeJob(name)
		}
	}
	for _, id := range b.Nodes {
		if n, ok := s.nodes.get(id); ok && s.nodeExpired(&n) && s.nodeEmpty(n.handle) {
			s.deleteNode(n)
		}
	}
	return s.done()
}

// updateSurplus maintains the set of slots that have too many terminal allocations.
func (s *state) updateSurplus(a allocation) {
	key := slotKey{job: a.job, task: a.task, slot: a.slot}
	if ended := s.endedOf(a.job, a.task, a.slot); surplusOf(ended) > 0 {
		s.allocations.surplus.Set(key)
	} else {
		s.allocations.surplus.Delete(key)
	}
}

// surplusOf returns how many of a slot's terminal allocations are too many. Those that were denied an image since
// the last start are kept, because they tell the scheduler which nodes it has tried.
func surplusOf(ended []allocation) int {
	surplus := max(0, len(ended)-keptEnded)
	for i := len(ended) - 1; i >= max(0, len(ended)-model.MaxDenials); i-- {
		if ended[i].failure == model.FailureImageDenied {
			surplus = min(surplus, i)
		} else if ended[i].started != 0 {
			break
		}
	}
	return surplus
}

// endedOf returns a slot's terminal allocations, oldest first.
func (t *tables) endedOf(job, task, slot uint32) []allocation {
	return slices.DeleteFunc(t.allocations.ofSlot(job, task, slot), func(a allocation) bool { return a.live() })
}

// confirmedGone reports whether a terminal allocation's container is known to be gone. A lost allocation may still be
// running until its node has reconnected and cleaned up, or until the node is deleted.
func (t *tables) confirmedGone(a *allocation) bool {
	if a.phase != api.PhaseLost {
		return !a.live()
	}
	n, _ := t.nodes.get(t.names[a.node])
	cleanedUp := n.node.Status == api.NodeReady && !n.node.EngineLost()
	return cleanedUp || t.nodeExpired(&n)
}

// reapable reports whether an allocation can be deleted. Its container must be gone, and one of the following must
// hold: its slot has enough newer terminal allocations, its job is stopped, or its node has expired. If node expiry is
// the only reason, the slot's most recent failure is kept because the scheduler needs it to reschedule the instance.
// This exception does not apply to system jobs, which are never rescheduled.
func (t *tables) reapable(a *allocation) bool {
	if !t.confirmedGone(a) {
		return false
	}
	ended := t.endedOf(a.job, a.task, a.slot)
	if pos := slices.IndexFunc(ended, func(o allocation) bool { return o.id == a.id }); pos < surplusOf(ended) {
		return true
	}
	j := t.jobs.get(t.names[a.job])
	if j.current().Stopped {
		return true
	}
	n, _ := t.nodes.get(t.names[a.node])
	usedTry := j.runsOnce(a) && j.current().Run.HasTurn() // Without its record, the slot would run again.
	return t.nodeExpired(&n) && !t.latestFailure(j, a) && !usedTry
}

// latestFailure reports whether the allocation has failed and has not been replaced. Such an allocation must be kept.
// Otherwise, the scheduler would see an empty slot and fill it regardless of the reschedule policy.
func (t *tables) latestFailure(j *job, a *allocation) bool {
	if j.everyNode() || a.phase != api.PhaseFailed {
		return false
	}
	return a.slot < j.count(a.task) && t.allocations.newest(a.job, a.task, a.slot) == a.id
}

// surplusEvaluation reports whether the given evaluation is closed and falls outside its job's retention limit.
func (t *tables) surplusEvaluation(id api.ID) bool {
	e := t.evaluations.get(id)
	if e == nil || e.Status.Open() {
		return false
	}
	ids := t.evaluationsOf(t.jobs.get(e.Job).handle)
	return slices.Index(ids, id) < len(ids)-keptEvaluations
}

// Garbage returns up to limit rows (at most 1,000) that can be deleted, or nil if there are none. Expired child jobs
// are included. Other jobs are only deleted when a user purges them.
func (s *Snapshot) Garbage(limit int) *Reap {
	left := min(limit, maxReaped)
	var r Reap
	s.allocations.surplus.Scan(func(k slotKey) bool {
		ended := s.endedOf(k.job, k.task, k.slot)
		for i := range ended[:surplusOf(ended)] {
			if left > 0 && s.confirmedGone(&ended[i]) {
				r.Allocations = append(r.Allocations, ended[i].id)
				left--
			}
		}
		return left > 0
	})
	s.evaluations.overLimit.Scan(func(job uint32) bool {
		ids := s.evaluationsOf(job)
		for _, id := range ids[:max(0, len(ids)-keptEvaluations)] {
			if left > 0 && !s.evaluations.get(id).Status.Open() {
				r.Evaluations = append(r.Evaluations, id)
				left--
			}
		}
		return left > 0
	})
	s.nodes.rows.Scan(func(n nodeRow) bool {
		if s.nodeExpired(&n) {
			s.nodeGarbage(n, &left, &r)
		}
		return left > 0
	})
	s.childGarbage(&left, &r)
	slices.Sort(r.Allocations)
	r.Allocations = slices.Compact(r.Allocations)
	if len(r.Allocations)+len(r.Evaluations)+len(r.Jobs)+len(r.Nodes) == 0 {
		return nil
	}
	return &r
}

// nodeRetention is how long a down node is retained. If the node comes back within this time, its eligibility setting
// is preserved.
const nodeRetention = 24 * time.Hour

// nodeExpired reports whether a node has been down long enough to be deleted.
func (t *tables) nodeExpired(n *nodeRow) bool {
	if n.node == nil || n.node.Status != api.NodeDown {
		return false
	}
	return n.live == 0 && t.now-n.node.StatusAt.UnixNano() >= int64(nodeRetention)
}

func (t *tables) nodeEmpty(node uint32) bool {
	empty := true
	t.eachOfNode(node, func(allocation) bool { empty = false; return false })
	return empty
}

func (s *state) deleteNode(n nodeRow) {
	s.dropQuarantines(n.handle)
	s.dropOrphans(func(o Orphan) bool { return o.NodeID == n.id })
	s.nodes.rows.Delete(n)
	s.nodes.reindex(n.node, nil)
	s.noteCopies(n.id)
	s.nodes.updateDisconnected(n.handle, false)
	s.nodes.order = &nodeOrder{}
	s.touch(WatchKey{Table: TableNodes, Key: n.id})
	s.emit(model.Event{Type: model.EventDeregistered, Node: n.id, By: s.by, Detail: reason.FromText(n.node.Name)})
	s.deleted[TableNodes], s.deleted[TableNodeAllocations] = s.index, s.index
}

// nodeGarbage adds an expired node's allocations to r. If no allocations remain, it adds the node itself.
func (s *Snapshot) nodeGarbage(n nodeRow, left *int, r *Reap) {
	if *left <= 0 {
		return
	}
	if s.nodeEmpty(n.handle) {
		r.Nodes = append(r.Nodes, n.id)
		*left--
		return
	}
	s.eachOfNode(n.handle, func(a allocation) bool {
		if s.reapable(&a) {
			r.Allocations = append(r.Allocations, a.id)
			*left--
		}
		return *left > 0
	})
}
