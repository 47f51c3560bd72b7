package fsm

import (
	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// updateSystemJobs maintains the set of jobs to evaluate when a node becomes available. Stopped jobs are excluded. So
// are child jobs, which only run on the nodes that existed at launch time.
func (s *state) updateSystemJobs(j *job) {
	needsNodes := j.everyNode() && !j.current().Stopped && !j.current().Launches()
	if needsNodes && j.current().Parent == "" {
		s.systemJobs.Set(j.name)
	} else {
		s.systemJobs.Delete(j.name)
	}
}

// nodeAvailable evaluates all system jobs after a node has become ready or has changed.
func (s *state) nodeAvailable(node string) {
	s.systemJobs.Scan(func(name string) bool {
		s.evaluate(s.jobs.get(name), api.CauseNodeUp, node, nil)
		return true
	})
}

// nodeUnavailable wakes system job evaluations when a node becomes unavailable, since they no longer need to wait for
// that node.
func (s *state) nodeUnavailable() {
	s.systemJobs.Scan(func(name string) bool {
		t := s.counters(s.jobs.get(name).handle)
		t.progress = s.index
		s.jobs.counters.Set(t)
		s.jobProgressed(t.open)
		return true
	})
}

// checkNodeSlot ensures that each slot in a system job is tied to a single node. All allocations in the slot must be on
// the same node, and the task must have no other slot on that node.
func (s *state) checkNodeSlot(j *job, task uint32, p *model.Placement) (why api.Reason) {
	node, _ := s.nodes.get(p.Node)
	if id := s.allocations.newest(j.handle, task, p.Slot); id != 0 {
		if a, _ := s.allocations.get(id); a.node != node.handle {
			return reason.RejectOtherNode.New()
		}
		return ""
	}
	s.eachOfNode(node.handle, func(a allocation) bool {
		if a.job == j.handle && a.task == task {
			why = reason.RejectNodeHasSlot.New(a.slot)
		}
		return why == ""
	})
	return why
}

// releaseSlot must be called after a system job's allocation is deleted. If the slot is now empty, releaseSlot clears
// the completion record so that another node can reuse the slot.
func (s *state) releaseSlot(j *job, a allocation) {
	if s.allocations.newest(a.job, a.task, a.slot) != 0 {
		return
	}
	for i := range j.versions {
		if k := j.versions[i].task(a.task); k >= 0 {
			key := completedSlots{job: a.job, task: a.task, lineage: j.versions[i].lineages[k], word: a.slot / 64}
			if row, ok := s.jobs.completed.Get(key); ok && row.bits&(1<<(a.slot%64)) != 0 {
				row.bits &^= 1 << (a.slot % 64)
				if row.bits == 0 {
					s.jobs.completed.Delete(row)
				} else {
					s.jobs.completed.Set(row)
				}
			}
		}
	}
}
