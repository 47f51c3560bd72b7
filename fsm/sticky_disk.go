package fsm

import (
	"cmp"
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/rowtree"
	"cube/internal/lib/model"
)

// stickyDisk records which allocation has a slot's sticky disk. It outlives that allocation's row and its node, so that
// a later instance knows what it is missing. Unlike a volume's binding, it doesn't tie the slot to the node.
type stickyDisk struct {
	Job, Task string
	Slot      uint32
	Surplus   bool `json:",omitempty"` // the task's latest count other than 0 leaves the slot out
	model.PreviousAllocation
}

type stickyTables struct{ bySlot, byNode rowtree.Tree[stickyDisk] }

func newStickyTables() stickyTables {
	return stickyTables{
		bySlot: rowtree.New(func(a, b *stickyDisk) bool {
			return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Task, b.Task), cmp.Compare(a.Slot, b.Slot)) < 0
		}),
		byNode: rowtree.New(func(a, b *stickyDisk) bool {
			return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Allocation, b.Allocation)) < 0
		}),
	}
}

func (t *stickyTables) copy() stickyTables { return stickyTables{t.bySlot.Copy(), t.byNode.Copy()} }

func (t *stickyTables) put(d stickyDisk) {
	t.delete(d)
	t.bySlot.Set(d)
	t.byNode.Set(d)
}

func (t *stickyTables) delete(d stickyDisk) {
	if old, ok := t.bySlot.Delete(d); ok {
		t.byNode.Delete(old)
	}
}

func (t *stickyTables) ofJob(job string) (disks []stickyDisk) {
	t.bySlot.Ascend(stickyDisk{Job: job}, func(d stickyDisk) bool {
		if d.Job == job {
			disks = append(disks, d)
		}
		return d.Job == job
	})
	return disks
}

func (t *stickyTables) on(node string) (disks []stickyDisk) {
	t.byNode.Ascend(stickyDisk{PreviousAllocation: model.PreviousAllocation{Node: node}}, func(d stickyDisk) bool {
		if d.Node == node {
			disks = append(disks, d)
		}
		return d.Node == node
	})
	return disks
}

// StickyDisk returns who has the sticky disk of an allocation's slot. It is zero if nobody has had one.
func (s *Snapshot) StickyDisk(row *model.AllocationRow) model.PreviousAllocation {
	d, ok := s.sticky.bySlot.Get(stickyDisk{Job: row.Job, Task: row.Task, Slot: row.Slot})
	if ok && d.Node != row.Node && s.jobs.get(row.Job).everyNode() {
		return model.PreviousAllocation{} // Another node has had the slot's number before.
	}
	return d.PreviousAllocation
}

// StickyDisksOn returns the allocations whose data a node must keep, sorted.
func (s *Snapshot) StickyDisksOn(node string) (ids []api.ID) {
	for _, d := range s.sticky.on(node) {
		ids = append(ids, d.Allocation)
	}
	return ids
}

// WantedStickyDisks yields the disks on a node that running jobs would need on another one. For each, it yields the
// allocation that has the disk, and the newest allocation of the slot.
func (s *Snapshot) WantedStickyDisks(node string) iter.Seq2[api.ID, model.AllocationRow] {
	return func(yield func(api.ID, model.AllocationRow) bool) {
		for _, d := range s.sticky.on(node) {
			j := s.jobs.get(d.Job)
			t := j.current().Task(d.Task)
			if d.Abandoned || j.current().Stopped || j.everyNode() || t == nil || !t.MovesData() {
				continue
			}
			task := j.versions[0].handles[slices.Index(j.current().Tasks, t)]
			row, ok := s.Row(s.allocations.newest(j.handle, task, d.Slot))
			if ok && int(d.Slot) < t.Count && !yield(d.Allocation, row) {
				return
			}
		}
	}
}

// recordStickyDisk notes that an allocation has its slot's disk. With move = "never", two can have one for a while.
// The disk of the one that outlives the other counts.
func (s *state) recordStickyDisk(a *allocation) {
	key := stickyDisk{Job: s.names[a.job], Task: s.names[a.task], Slot: a.slot}
	old, _ := s.sticky.bySlot.Get(key)
	other, known := s.allocations.get(old.Allocation)
	if old.Allocation == a.id || known && other.id > a.id && other.wanted() {
		return
	}
	n, _ := s.nodes.get(s.names[a.node])
	key.PreviousAllocation = model.PreviousAllocation{Allocation: a.id, Node: n.id, NodeName: n.node.Name}
	key.Surplus = key.surplusIn(s.currentJob(key.Job))
	s.sticky.put(key)
}

// recordLateMove notes that an allocation had fetched its slot's disk before it was lost. The instance that waits looks
// for the disk on the old node, so it is replaced.
func (s *state) recordLateMove(a *allocation) {
	d, ok := s.sticky.bySlot.Get(stickyDisk{Job: s.names[a.job], Task: s.names[a.task], Slot: a.slot})
	t := s.taskOf(a)
	if ok && !d.Abandoned && d.Allocation < a.id && d.Node != s.names[a.node] && t != nil && t.MovesData() {
		s.recordStickyDisk(a)
		s.replaceWaiting(d)
	}
}

// surplusIn returns the value of Surplus once j is the job's current version.
func (d stickyDisk) surplusIn(j *api.Job) bool {
	if t := j.Task(d.Task); t != nil && j.Slots(t) > 0 {
		return int(d.Slot) >= j.Slots(t)
	}
	return d.Surplus
}

// updateStickyDisks marks a job's surplus disks, and forgets those that no revert could bring back into use.
func (s *state) updateStickyDisks(j *job) {
	for _, d := range s.sticky.ofJob(j.name) {
		used := false
		for i := range j.versions {
			t := j.versions[i].job.Task(d.Task)
			used = used || t != nil && t.Sticky()
		}
		if !used {
			s.sticky.delete(d)
		} else if surplus := d.surplusIn(j.current()); surplus != d.Surplus {
			d.Surplus = surplus
			s.sticky.put(d)
		}
	}
}

// holdsStickySlot reports whether an allocation is what ties a node to the slot of its disk, in a job that runs on
// every node. Without it, the node could return to another slot, and start empty.
func (t *tables) holdsStickySlot(a *allocation) bool {
	d, ok := t.sticky.bySlot.Get(stickyDisk{Job: t.names[a.job], Task: t.names[a.task], Slot: a.slot})
	return ok && d.Node == t.names[a.node] && t.jobs.get(d.Job).everyNode() &&
		t.allocations.newest(a.job, a.task, a.slot) == a.id
}

// missingStickyDisks returns the disks that the selected instances can't get.
func (s *state) missingStickyDisks(j *job, task string, slots []int) []stickyDisk {
	return slices.DeleteFunc(s.sticky.ofJob(j.name), func(d stickyDisk) bool {
		if task != "" && d.Task != task || len(slots) > 0 && !slices.Contains(slots, int(d.Slot)) {
			return true
		}
		return !slices.ContainsFunc(s.allocations.ofSlot(j.handle, s.handles[d.Task], d.Slot), func(a allocation) bool {
			if n, ok := s.nodes.get(d.Node); ok && n.node.Status == api.NodeDown && a.id == d.Allocation &&
				a.phase == api.PhaseLost {
				return true // No successor is placed to find that out.
			}
			// A successor gets the disk before anything else, so nothing else can have failed.
			return a.id > d.Allocation && a.failure == model.FailureStart ||
				a.id == d.Allocation && reason.Has(s.messages(a.id).message, reason.DataRequired)
		})
	})
}

// abandonStickyDisk lets a slot start empty. The instance that waits is replaced at once, because a rolling restart
// would be held up by other slots that are waiting too.
func (s *state) abandonStickyDisk(d stickyDisk) {
	d.Abandoned = true
	s.sticky.put(d)
	s.replaceWaiting(d)
}

// replaceWaiting replaces the instance that waits for a disk. Its node only learns about the disk once.
func (s *state) replaceWaiting(d stickyDisk) {
	j := s.jobs.get(d.Job)
	newest := s.allocations.newest(j.handle, s.handles[d.Task], d.Slot)
	if a, ok := s.allocations.get(newest); ok && a.live() {
		if t := s.taskOf(&a); t != nil && !t.Sticky() {
			return // Its version has no disk to wait for.
		}
	}
	s.evaluate(j, api.CauseRestart, "", s.stillToStop([]api.ID{newest}))
}

func (t *stickyTables) persist(k *snapshotWriter) {
	t.bySlot.Scan(func(d stickyDisk) bool {
		k.json(d)
		return k.row()
	})
}

func (t *stickyTables) restore(r *reader) {
	var d stickyDisk
	r.json(&d)
	t.put(d)
}
