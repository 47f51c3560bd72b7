package fsm

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// completedSlots is a bitmap covering 64 slots of a task. A set bit means that the slot has completed and must
// not run again. There is one set of bitmaps per lineage, which is a series of job versions in which the task did not
// change.
type completedSlots struct {
	job, task uint32
	lineage   uint64
	word      uint32 // slot / 64
	bits      uint64
}

// completeSlot records that a slot has completed, for all versions in the allocation's lineage.
func (s *state) completeSlot(j *job, a allocation) {
	v := j.version(uint64(a.version))
	if v == nil {
		return
	}
	if i := v.task(a.task); i >= 0 {
		was := s.slotDone(j, a.task, a.slot)
		s.markCompleted(j, a.task, v.lineages[i], a.slot)
		if !was && s.slotDone(j, a.task, a.slot) {
			t := s.counters(a.job)
			t.countInstance(j, s.allocations.representativeOf(a.position), -1)
			t.countDone()
			s.jobs.counters.Set(t)
		}
	}
}

func (s *state) markCompleted(j *job, task uint32, lineage uint64, slot uint32) {
	key := completedSlots{job: j.handle, task: task, lineage: lineage, word: slot / 64}
	if row, ok := s.jobs.completed.Get(key); ok {
		key = row
	}
	key.bits |= 1 << (slot % 64)
	s.jobs.completed.Set(key)
}

// completesSlot reports whether an allocation that has ended with the given message has done its slot's work. The phase
// is not enough: a node also reports an instance as complete if the node itself stopped it. A service's instance must
// then run again.
func (t *tables) completesSlot(j *job, a *allocation, message api.Reason) bool {
	if a.phase != api.PhaseComplete || a.desired != api.DesiredRun {
		return false
	}
	task := t.taskOf(a)
	if j.current().Type.Completes() {
		return true
	}
	mayComplete := task != nil && j.current().MayComplete(task)
	return mayComplete && reason.Has(message, reason.Exit)
}

// reopenRestarted lets a service's completed slots run again if a new renewal selects them. The renewals are in j's
// current version, which must not have been stored yet.
func (s *state) reopenRestarted(j *job) {
	v := &j.versions[0]
	for i, t := range v.job.Tasks {
		if !t.MayEnd() || !v.job.BeginsRenewal(t.Name) {
			continue
		}
		if v.lineages[i] == v.job.Version {
			continue // The task has a new lineage, so all of its slots run again anyway.
		}
		// Start a new lineage. Copy the completions of the slots that the renewal doesn't select.
		before := j.versions[1].job.Version
		v.lineages[i] = v.job.Version
		for slot := range uint32(t.Count) {
			if !v.job.Renews(t.Name, slot, before) && s.completed(j, before, v.handles[i], slot) {
				s.markCompleted(j, v.handles[i], v.lineages[i], slot)
			}
		}
	}
}

// keepCompletionsOf prevents a revert from running a one-shot task again, such as one that resets a database. In
// FSM version 1, and for a stopped job, it only applies to the tasks that were taken out after the version target. The
// revert is j's current version, which must not have been stored yet.
func (s *state) keepCompletionsOf(j *job, target uint64) {
	v, from := &j.versions[0], j.version(target)
	keepsAll := s.fsmVersion >= 2 && v.job.Type == api.JobService && !j.versions[1].job.Stopped
	for i, t := range v.job.Tasks {
		if t.MayEnd() && (keepsAll || j.versions[1].count(v.handles[i]) == 0) {
			v.lineages[i] = from.lineages[from.task(v.handles[i])]
		}
	}
}

func (t *tables) completed(j *job, number uint64, task uint32, slot uint32) bool {
	v := j.version(number)
	if v == nil {
		return false
	}
	i := v.task(task)
	if i < 0 || !v.job.MayComplete(v.job.Tasks[i]) {
		return false
	}
	row, ok := t.jobs.completed.Get(completedSlots{job: j.handle, task: task, lineage: v.lineages[i], word: slot / 64})
	return ok && row.bits&(1<<(slot%64)) != 0
}

// dropCompleted deletes completion records that are no longer referenced by any retained version.
func (s *state) dropCompleted(j *job) {
	var gone []completedSlots
	s.jobs.completed.Ascend(completedSlots{job: j.handle}, func(c completedSlots) bool {
		if c.job != j.handle {
			return false
		}
		for i := range j.versions {
			if k := j.versions[i].task(c.task); k >= 0 && j.versions[i].lineages[k] == c.lineage {
				return true
			}
		}
		gone = append(gone, c)
		return true
	})
	for _, c := range gone {
		s.jobs.completed.Delete(c)
	}
}

// Completed reports whether a slot has completed, either in this version of the job or in an earlier version with
// the same task.
func (t *tables) Completed(name, task string, number uint64, slot uint32) bool {
	j := t.jobs.get(name)
	v := j.version(number)
	if v == nil {
		return false
	}
	for i, o := range v.job.Tasks {
		if o.Name == task {
			return t.completed(j, number, v.handles[i], slot)
		}
	}
	return false
}

// persistCompleted writes the completed batch slots to the snapshot. Rows are sorted by name rather than by handle,
// because handles differ between servers.
func (t *jobTables) persistCompleted(k *snapshotWriter) {
	rows := make([]completedSlots, 0, t.completed.Len())
	t.completed.Scan(func(c completedSlots) bool { rows = append(rows, c); return true })
	slices.SortFunc(rows, func(a, b completedSlots) int {
		return cmp.Or(cmp.Compare(k.nameIndex[a.job], k.nameIndex[b.job]),
			cmp.Compare(k.nameIndex[a.task], k.nameIndex[b.task]),
			cmp.Compare(a.lineage, b.lineage), cmp.Compare(a.word, b.word))
	})
	for _, c := range rows {
		k.name(c.job)
		k.name(c.task)
		k.Uvarint(c.lineage)
		k.Uvarint(uint64(c.word))
		k.Uvarint(c.bits)
		k.row()
	}
}

func (s *state) restoreCompleted(r *reader) {
	c := completedSlots{job: s.handle(r), task: s.handle(r), lineage: r.Uvarint(), word: r.Uvarint32(),
		bits: r.Uvarint()}
	if s.jobs.get(s.names[c.job]) == nil {
		r.Fail("completed slots refer to a job that does not exist")
	}
	if r.Err == nil {
		s.jobs.completed.Set(c)
	}
}
