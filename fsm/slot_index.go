package fsm

import (
	"cmp"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// slotKey orders allocations by slot, oldest first. Jobs and tasks are sorted by handle, and handles differ between
// servers. Iteration order is therefore only deterministic within a single task.
type slotKey struct {
	job, task, slot uint32
	id              api.ID
}

func (a *allocation) slotKey() slotKey { return slotKey{a.job, a.task, a.slot, a.id} }

func (k slotKey) sameSlot(o slotKey) bool {
	return k.job == o.job && k.task == o.task && k.slot == o.slot
}

func slotLess(a, b slotKey) bool {
	switch {
	case a.job != b.job:
		return a.job < b.job
	case a.task != b.task:
		return a.task < b.task
	case a.slot != b.slot:
		return a.slot < b.slot
	}
	return a.id < b.id
}

// newest returns the ID of the newest allocation in the given slot, or 0 if there is none.
func (t *allocationTables) newest(job, task, slot uint32) (id api.ID) {
	last := slotKey{job, task, slot, ^api.ID(0)}
	rowtree.Direct(t.bySlot).Descend(last, func(k slotKey) bool {
		if k.sameSlot(last) {
			id = k.id
		}
		return false
	})
	return id
}

// markFollowed records that a's slot has a newer allocation.
func (t *allocationTables) markFollowed(a allocation) {
	a.followed = true
	t.rows.Set(a)
}

// ofSlot returns a slot's allocations, oldest first.
func (t *allocationTables) ofSlot(job, task, slot uint32) []allocation {
	var out []allocation
	first := slotKey{job, task, slot, 0}
	rowtree.Direct(t.bySlot).Ascend(first, func(k slotKey) bool {
		if !k.sameSlot(first) {
			return false
		}
		a, _ := t.get(k.id)
		out = append(out, a)
		return true
	})
	return out
}

// eachOfJob visits the job's allocations slot by slot, oldest first. Tasks are visited in unspecified order.
func (t *tables) eachOfJob(job uint32, visit func(allocation) bool) {
	rowtree.Direct(t.allocations.bySlot).Ascend(slotKey{job: job}, func(k slotKey) bool {
		if k.job != job {
			return false
		}
		a, _ := t.allocations.rows.Get(k.id)
		return visit(a)
	})
}

// representative returns the allocation that represents a slot in the counters. This is the newest allocation, unless
// its predecessor has not yet been told to stop.
func (t *allocationTables) representative(newest allocation) allocation {
	if newest.replaces != 0 {
		if holder, ok := t.get(newest.replaces); ok && holder.wanted() {
			return holder
		}
	}
	return newest
}

// representativeOf returns the allocation that represents slot p in the counters, or an allocation with ID 0 if the
// slot is empty.
func (t *allocationTables) representativeOf(p position) (a allocation) {
	if id := t.newest(p.job, p.task, p.slot); id != 0 {
		a, _ = t.get(id)
		a = t.representative(a)
	}
	return a
}

// Successor returns the live allocation that replaces the given one.
func (s *Snapshot) Successor(of api.ID) (row model.AllocationRow, ok bool) {
	a, _ := s.allocations.get(of)
	for _, other := range s.allocations.ofSlot(a.job, a.task, a.slot) {
		if other.replaces == of && other.live() {
			return s.row(&other), true
		}
	}
	return row, false
}

// CurrentFirst is a comparison function that sorts a slot's current allocation first. The current allocation is not
// always the newest. If a replacement fails, the original keeps running and may later be updated in place.
func CurrentFirst(a, b model.AllocationRow) int {
	switch {
	case a.Wanted() == b.Wanted():
		return cmp.Or(cmp.Compare(b.Version, a.Version), cmp.Compare(b.ID, a.ID))
	case a.Wanted():
		return -1
	}
	return 1
}
