package server

import (
	"iter"
	"slices"

	"cube/api"
	"cube/fsm"
)

// instance is an instance of a job, or an empty slot. The struct is kept small because a job can have 100,000 of them.
type instance struct {
	task    string
	slot    uint32
	current bool // whether this is the slot's current instance; each slot has exactly one
	state   api.InstanceState
	id      api.ID // 0 if the slot has no instance
	node    string // node ID
}

// jobInstances yields a job's instances as users see them: live instances, terminal instances that have not
// been replaced, and slots that are waiting for an instance. It yields the slots of each task in order.
func jobInstances(snapshot *fsm.Snapshot, job *api.Job) iter.Seq[instance] {
	return func(yield func(instance) bool) {
		next := map[string]uint32{} // the next slot to yield for each task
		fill := func(task string, until uint32) bool {
			from := next[task]
			next[task] = until
			for slot := from; slot < until && needsInstance(job, task, slot); slot++ {
				if !yield(instance{task: task, slot: slot, current: true, state: api.StateUnplaced}) {
					return false
				}
			}
			return true
		}
		for rows := range rowsBySlot(snapshot.JobRows(job.Name)) {
			if rows = shownRows(job, rows); len(rows) == 0 {
				continue
			}
			if !fill(rows[0].Task, rows[0].Slot) {
				return
			}
			next[rows[0].Task]++
			for i := range rows {
				r := &rows[i]
				if !yield(instance{r.Task, r.Slot, i == 0, r.State(), r.ID, r.Node}) {
					return
				}
			}
		}
		for _, t := range job.Tasks {
			if !fill(t.Name, uint32(t.Count)) {
				return
			}
		}
	}
}

// needsInstance reports whether the slot should have an instance. System jobs have no fixed set of slots.
func needsInstance(job *api.Job, task string, slot uint32) bool {
	t := job.Task(task)
	return t != nil && int(slot) < t.Count && !job.Stopped && !job.Launches() && !job.Type.EveryNode()
}

// shownRows returns the rows of a slot that count as instances, starting with the current instance. A stopped job keeps
// its last instances, so that users can still find their logs.
func shownRows(job *api.Job, rows []api.AllocationRow) []api.AllocationRow {
	rows = slices.DeleteFunc(rows, func(r api.AllocationRow) bool {
		if r.Live() {
			return false
		}
		t := job.Task(r.Task)
		if t == nil || int(r.Slot) >= job.Slots(t) {
			return true
		}
		return !job.Stopped && (r.Desired == api.DesiredStop || r.Phase == api.PhaseLost && job.Type.EveryNode())
	})
	slices.SortFunc(rows, fsm.CurrentFirst)
	return rows
}

// rowsBySlot groups rows that are sorted by task and slot. It reuses the slice that it yields.
func rowsBySlot(rows iter.Seq[api.AllocationRow]) iter.Seq[[]api.AllocationRow] {
	return func(yield func([]api.AllocationRow) bool) {
		var slot []api.AllocationRow
		for row := range rows {
			if len(slot) > 0 && (slot[0].Task != row.Task || slot[0].Slot != row.Slot) {
				if !yield(slot) {
					return
				}
				slot = slot[:0]
			}
			slot = append(slot, row)
		}
		if len(slot) > 0 {
			yield(slot)
		}
	}
}
