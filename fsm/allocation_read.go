package fsm

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

func (t *tables) row(a *allocation) model.AllocationRow {
	return model.AllocationRow{
		ID: a.id, Job: t.names[a.job], Task: t.names[a.task], Slot: a.slot, Version: uint64(a.version),
		Node: t.names[a.node], NodeOrdinal: t.nodes.order.ordinal(&t.nodes, a.node), Replaces: a.replaces,
		Evaluation: a.evaluation, Desired: a.desired, SkipShutdownDelay: a.skipShutdownDelay,
		Disconnected: t.isDisconnected(a),
		Phase:        a.phase,
		Health:       a.health, Failure: a.failure,
		Restarts: a.restarts, Seq: a.seq, Held: a.held, CreatedAt: a.createdAt, CreateIndex: a.create,
		ModifyIndex: a.modify, Reloading: a.reloading, ReloadedAt: a.reloadedAt, Routing: a.routing,
		ModifiedAt: a.modifiedAt, ProgressAt: a.progressAt, LastResort: a.lastResort, TokenIndex: a.tokenIndex,
	}
}

// Row returns the internal representation of an allocation.
func (s *Snapshot) Row(id api.ID) (model.AllocationRow, bool) {
	a, ok := s.allocations.get(id)
	if !ok {
		return model.AllocationRow{}, false
	}
	return s.row(&a), true
}

// Rows yields all allocations, ordered by ID.
func (s *Snapshot) Rows() iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		s.allocations.rows.Scan(func(a allocation) bool { return yield(s.row(&a)) })
	}
}

// NodeRows yields the node's non-terminal allocations.
func (s *Snapshot) NodeRows(node string) iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		if n, ok := s.nodes.get(node); ok {
			s.eachOfNode(n.handle, func(a allocation) bool { return !a.live() || yield(s.row(&a)) })
		}
	}
}

// NodeAllRows is like NodeRows, but includes the terminal allocations.
func (s *Snapshot) NodeAllRows(node string) iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		if n, ok := s.nodes.get(node); ok {
			s.eachOfNode(n.handle, func(a allocation) bool { return yield(s.row(&a)) })
		}
	}
}

// Assignments yields the node's non-terminal allocations that have changed after index, each with the index of its
// change. The order is by that index, then by ID. A node's own reports don't count as changes.
//
// If next is not 0, Assignments also yields the allocations that changed at index itself, starting at the ID next.
func (s *Snapshot) Assignments(node string, index uint64, next api.ID) iter.Seq2[uint64, model.AllocationRow] {
	return func(yield func(uint64, model.AllocationRow) bool) {
		if n, ok := s.nodes.get(node); ok {
			s.eachOfNodeFrom(nodeKey{n.handle, index, cmp.Or(next, ^api.ID(0))}, func(a allocation) bool {
				return !a.live() || yield(a.assigned, s.row(&a))
			})
		}
	}
}

// JobRows yields the allocations that the scheduler needs in order to plan a job: all non-terminal allocations, plus
// the newest allocation in each slot. They are ordered by task, slot and ID.
func (t *tables) JobRows(name string) iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		t.eachByTask(name, func(a allocation) bool {
			if !a.live() && t.allocations.newest(a.job, a.task, a.slot) != a.id {
				return true
			}
			return yield(t.row(&a))
		})
	}
}

// JobAllRows yields all of the job's allocations, ordered by task, slot and ID.
func (s *Snapshot) JobAllRows(name string) iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		s.eachByTask(name, func(a allocation) bool { return yield(s.row(&a)) })
	}
}

// eachByTask visits the job's allocations, ordered by task name, slot and ID.
func (t *tables) eachByTask(name string, visit func(allocation) bool) {
	j := t.jobs.get(name)
	if j == nil {
		return
	}
	// The index is sorted by task handle rather than by name, so collect the tasks first and then visit each one.
	var tasks []uint32
	next := slotKey{job: j.handle}
	for {
		found := false
		rowtree.Direct(t.allocations.bySlot).Ascend(next, func(k slotKey) bool {
			found = k.job == j.handle
			if found {
				tasks = append(tasks, k.task)
				next.task = k.task + 1
			}
			return false
		})
		if !found {
			break
		}
	}
	slices.SortFunc(tasks, func(a, b uint32) int { return strings.Compare(t.names[a], t.names[b]) })
	more := true
	for _, task := range tasks {
		rowtree.Direct(t.allocations.bySlot).Ascend(slotKey{job: j.handle, task: task}, func(k slotKey) bool {
			if k.job != j.handle || k.task != task {
				return false
			}
			a, _ := t.allocations.rows.Get(k.id)
			more = visit(a)
			return more
		})
		if !more {
			return
		}
	}
}

// AllocationStatusOf returns the most recently accepted status for the given allocation.
func (s *Snapshot) AllocationStatusOf(id api.ID) (model.AllocationStatus, bool) {
	a, ok := s.allocations.get(id)
	if !ok {
		return model.AllocationStatus{}, false
	}
	return model.AllocationStatus{ID: a.id, Seq: a.seq, Restarts: a.restarts, Phase: a.phase, Health: a.health,
		Routing: a.routing, Failure: a.failure,
		ExitCode: a.exit, Signal: a.signal, Message: s.messages(id).message, StartedAt: a.started,
		FinishedAt: a.finished}, true
}

// AllocationReasons returns an allocation's latest status message, and why it was stopped. Either can be empty.
func (s *Snapshot) AllocationReasons(id api.ID) (message, stop api.Reason) {
	m := s.messages(id)
	return m.message, m.reason
}

// Allocation returns the API representation of an allocation, without the fields that are in English. The caller
// renders those from AllocationReasons.
func (s *Snapshot) Allocation(id api.ID) (*api.Allocation, bool) {
	a, ok := s.allocations.get(id)
	if !ok {
		return nil, false
	}
	job, task := s.names[a.job], s.names[a.task]
	out := &api.Allocation{
		ID: s.text.Format(id), Name: api.InstanceName(job, task, a.slot), Job: job, Task: task, Slot: int(a.slot),
		JobVersion: uint64(a.version), NodeID: s.names[a.node], Desired: a.desired,
		Phase: a.phase, Health: a.health,
		Restarts: int(a.restarts), Signal: int(a.signal), OOM: a.failure == model.FailureOOM,
		Disconnected: s.disconnectionOf(&a),
		Ports:        s.Ports(id), Devices: s.Claims(id), Volumes: s.volumesOf(&a), Resources: a.held,
		SharedMounts: s.sharedMountsOf(&a),
		CreatedAt:    time.Unix(0, a.createdAt).UTC(),
		ModifiedAt:   time.Unix(0, a.modifiedAt).UTC(), StartedAt: milliseconds(a.started),
		FinishedAt:  milliseconds(a.finished),
		CreateIndex: a.create, ModifyIndex: a.modify,
		Unknown: a.unknown(),
		Excused: a.restarts > 0 && (a.failure == model.FailureNone || a.failure == model.FailureEngine),
	}
	if node := s.Node(out.NodeID); node != nil {
		out.NodeName, out.NodeAddress = node.Name, node.PortAddress()
		if j := s.JobVersion(job, out.JobVersion); j != nil && j.Task(task) != nil {
			out.PublicPorts = j.Task(task).PublicPorts()
			out.Published = j.Task(task).PublishedPorts(out.Ports, node)
		}
		if len(out.PublicPorts) > 0 {
			out.PublicAddress = cmp.Or(node.ExternalAddress(), node.Address)
		}
	}
	out.SlowStop = s.stopsSlowly(&a)
	if a.finished != 0 {
		exit := int(a.exit)
		out.ExitCode = &exit
	}
	if a.evaluation != 0 {
		out.Evaluation = s.text.Format(a.evaluation)
	}
	if a.replaces != 0 {
		out.Replaces = s.text.Format(a.replaces)
	}
	for _, other := range s.allocations.ofSlot(a.job, a.task, a.slot) {
		// Ignore abandoned replacements, where the original allocation kept running.
		abandoned := !other.wanted() && a.wanted()
		if other.replaces == id && !abandoned {
			out.ReplacedBy = s.text.Format(other.id)
		}
	}
	return out, true
}

func (t *tables) stopsSlowly(a *allocation) bool {
	return a.live() && a.desired == api.DesiredStop &&
		reason.Has(t.messages(a.id).message, reason.SlowStop, reason.SlowStart, reason.StartStuck)
}

// ProgressAhead returns the latest ProgressAt of the allocations that the given one may be waiting for: those on its
// node that were placed no later. They take turns to start, and share downloads.
func (s *Snapshot) ProgressAhead(id api.ID) (latest int64) {
	waiting, ok := s.allocations.get(id)
	if !ok {
		return 0
	}
	s.eachOfNode(waiting.node, func(a allocation) bool {
		if a.create <= waiting.create && a.modify > waiting.create {
			latest = max(latest, a.progressAt)
		}
		return true
	})
	return latest
}

// milliseconds converts Unix milliseconds to a time. 0 becomes the zero time.
func milliseconds(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// StartedAt returns the start time of the allocation's latest run in Unix milliseconds, according to the node's clock.
// It returns 0 if the allocation never started.
func (s *Snapshot) StartedAt(id api.ID) int64 {
	a, _ := s.allocations.get(id)
	return a.started
}

// FindAllocations returns all allocation IDs with the given prefix, in ascending order.
func (s *Snapshot) FindAllocations(prefix string) []api.ID {
	return s.find(prefix, s.allocations.rows.Len(),
		func(id api.ID) bool { _, ok := s.allocations.get(id); return ok },
		func(visit func(api.ID)) {
			s.allocations.rows.Scan(func(a allocation) bool { visit(a.id); return true })
		})
}
