package fsm

import (
	"slices"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
	"cube/internal/protocol/wire"
)

// allocation is a row in the allocation table, the largest table in the state. It contains no pointers so that the
// garbage collector doesn't have to scan millions of rows. The job, task and node fields are handles to interned names
// (see names.go). Messages and ports are stored in separate tables.
type allocation struct {
	id         api.ID
	replaces   api.ID
	evaluation api.ID
	create     uint64 // index of the log entry that placed the allocation
	modify     uint64 // index of the latest change
	assigned   uint64 // index of the latest change that the node must hear of
	createdAt  int64  // FSM clock, in Unix nanoseconds
	modifiedAt int64  // FSM clock, in Unix nanoseconds
	reloadedAt int64  // FSM clock, in Unix nanoseconds; 0 if the allocation was never reloaded
	progressAt int64  // FSM clock, in Unix nanoseconds; see model.AllocationRow.ProgressAt
	tokenIndex uint64 // see model.AllocationRow.TokenIndex
	seq        uint64
	started    int64 // node's clock, in Unix milliseconds
	finished   int64 // node's clock, in Unix milliseconds
	held       api.Resources
	position
	version  uint32
	restarts uint32
	exit     int32
	desiredState
	phase   api.Phase
	failure model.Failure
	signal  uint8
	health  api.HealthStatus // health is HealthUnknown unless the allocation is running.
	routing model.RoutingState

	reloading  bool // see model.AllocationRow.Reloading
	lastResort bool // see model.AllocationRow.LastResort
	// followed is false only if the allocation is the newest in its slot. It saves an index lookup for most status
	// updates. It stays set when the newer allocations are deleted, so it can differ between servers.
	followed bool
}

// position identifies an allocation's job, task, slot and node. It is immutable.
type position struct{ job, task, slot, node uint32 }

func (a *allocation) live() bool { return !a.phase.Terminal() }

// wanted reports whether the instance should be running (see model.AllocationRow.Wanted).
func (a *allocation) wanted() bool { return a.live() && a.desired == api.DesiredRun }

// keepsFailing reports whether restarting the instance has not helped. An instance that runs again after one restart
// doesn't count, because a reboot also causes one restart.
func (a *allocation) keepsFailing() bool {
	if a.failure == model.FailureEngine {
		return false
	}
	stillDown := a.restarts == 1 && a.phase != api.PhaseRunning
	return a.restarts > 1 || stillDown
}

// proven reports whether the instance is healthy and not reloading, so that a rolling update can proceed (see
// model.AllocationRow.Proven).
func (a *allocation) proven() bool { return a.health == api.HealthHealthy && !a.reloading }

// nodeKey orders a node's allocations by their assigned index, so that a poll only reads the rows that it sends.
type nodeKey struct {
	node     uint32
	assigned uint64
	id       api.ID
}

func (a *allocation) nodeKey() nodeKey { return nodeKey{a.node, a.assigned, a.id} }

func nodeLess(a, b nodeKey) bool {
	switch {
	case a.node != b.node:
		return a.node < b.node
	case a.assigned != b.assigned:
		return a.assigned < b.assigned
	}
	return a.id < b.id
}

// messages contains an allocation's messages. Most allocations have none.
type messages struct {
	id      api.ID
	message api.Reason // message from the latest status update
	reason  api.Reason // why the allocation was stopped
}

type allocationTables struct {
	rows     allocationTree
	bySlot   rowtree.Dense[slotKey]
	byNode   rowtree.Dense[nodeKey]
	messages rowtree.Dense[messages]
	trackers rowtree.Dense[tracker] // see tracker.go
	// surplus lists the slots that have too many terminal allocations. The id field in each key is 0.
	surplus rowtree.Dense[slotKey]
}

func newAllocationTables() allocationTables {
	return allocationTables{
		rows:   newAllocationTree(),
		bySlot: rowtree.NewDense(slotLess), byNode: rowtree.NewDense(nodeLess),
		messages: rowtree.NewDense(func(a, b messages) bool { return a.id < b.id }),
		trackers: newTrackers(), surplus: rowtree.NewDense(slotLess),
	}
}

func (t *allocationTables) copy() allocationTables {
	return allocationTables{rows: t.rows.Copy(), bySlot: t.bySlot.Copy(), byNode: t.byNode.Copy(),
		messages: t.messages.Copy(),
		trackers: t.trackers.Copy(), surplus: t.surplus.Copy()}
}

func (t *allocationTables) get(id api.ID) (allocation, bool) {
	if id == 0 { // Fast path: most placements go into an empty slot and have no allocation to replace.
		return allocation{}, false
	}
	return t.rows.Get(id)
}

// eachOfNode visits the node's allocations in the order of nodeKey.
func (t *tables) eachOfNode(node uint32, visit func(allocation) bool) {
	t.eachOfNodeFrom(nodeKey{node: node}, visit)
}

func (t *tables) eachOfNodeFrom(first nodeKey, visit func(allocation) bool) {
	rowtree.Direct(t.allocations.byNode).Ascend(first, func(k nodeKey) bool {
		if k.node != first.node {
			return false
		}
		a, _ := t.allocations.get(k.id)
		return visit(a)
	})
}

// insert adds a new allocation, which becomes the newest one in its slot.
func (s *state) insert(j *job, a allocation, ports []api.PortBinding, devices []api.DeviceClaim) {
	t := s.counters(a.job)
	if previous, ok := s.allocations.get(s.allocations.newest(a.job, a.task, a.slot)); ok {
		s.countSlot(&t, j, s.allocations.representative(previous), -1)
		s.allocations.markFollowed(previous)
		if previous.lastResort && !previous.live() {
			s.endLastResort(previous.id)
		}
	}
	s.countSlot(&t, j, s.allocations.representative(a), 1)
	t.countLive(j, a, 1)
	t.allocations = s.index
	s.jobs.counters.Set(t)
	s.allocations.rows.Load(a) // faster than Set, because a new ID is always the highest
	s.allocations.bySlot.SetHint(a.slotKey(), &s.slotHint)
	s.allocations.byNode.SetHint(a.nodeKey(), &s.nodeHint)
	s.bindPorts(a, ports)
	s.addToNode(a)
	s.chargeQuota(j, a.held, 1)
	s.stored.add(api.RootNamespaceOf(j.name), allocationBytes)
	s.claimDevices(a, devices)
	s.touch(WatchKey{Table: TableAssignments, Key: s.names[a.node]})
	s.touchAllocation(a)
}

// change overwrites an allocation's row and updates the indexes and counters. Only the desired state, version, token
// and reported status may change. When an allocation becomes terminal, its resources, ports and devices are released.
func (s *state) change(j *job, old, a allocation) {
	a.modify, a.modifiedAt, a.health = s.index, s.now, model.HealthOf(a.phase, a.health)
	a.routing = model.RoutingOf(a.phase, a.routing)
	if a.desired != old.desired {
		a.progressAt = s.now
	}
	s.reassign(&old, &a)
	before, after := old, a
	// The job's counters track one representative allocation per slot. If this allocation is the newest in its slot and
	// is not a replacement, it must be the representative, so we can skip the lookup.
	alone := a.replaces == 0 && !a.followed
	if !alone {
		before = s.allocations.representativeOf(a.position)
	}
	s.allocations.rows.Set(a)
	if !alone {
		after = s.allocations.representativeOf(a.position)
	}
	t := s.counters(a.job)
	t.countLive(j, old, -1)
	t.countLive(j, a, 1)
	s.countSlot(&t, j, before, -1)
	s.countSlot(&t, j, after, 1)
	ended := old.live() && !a.live()
	if ended {
		t.ended = s.index
	}
	stuck := a.failure != old.failure && (a.failure.OfImage() || a.failure == model.FailureEngine)
	lostHealth := old.countsHealthy() && !a.countsHealthy()
	if ended || stuck || lostHealth || a.restarts > old.restarts {
		t.degraded = s.index
	}
	started := a.phase == api.PhaseRunning && old.phase != api.PhaseRunning
	becameHealthy := a.health == api.HealthHealthy && !old.proven()
	if ended || started || becameHealthy || s.endsOptionalWait(j, &old, &a) {
		t.progress = s.index
		s.jobProgressed(t.open)
	}
	t.allocations = s.index
	s.jobs.counters.Set(t)
	s.updateHeld(old, a)
	if ended {
		s.freePorts(a)
		s.freeDevices(a)
		s.unlockEnded(a.id, a.phase)
		s.chargeQuota(j, a.held, -1)
		s.updateSurplus(a)
		s.resourcesFreed()
	}
	s.touchAllocation(a)
}

// reassign advances a.assigned if the node must be told about the change. A node knows its own reports. It is only told
// about them if the state has dropped them.
func (s *state) reassign(old, a *allocation) {
	instructed := a.desiredState != old.desiredState || a.version != old.version || a.tokenIndex != old.tokenIndex
	recovered := a.live() && !old.live()
	dropped := a.seq < old.seq || recovered
	if !instructed && !dropped {
		return
	}
	a.assigned = s.index
	s.allocations.byNode.DeleteHint(old.nodeKey(), &s.oldNodeHint)
	s.allocations.byNode.SetHint(a.nodeKey(), &s.nodeHint)
	s.touch(WatchKey{Table: TableAssignments, Key: s.names[a.node]})
}

// endsOptionalWait reports whether a change may let an optional dependent start; see model.AllocationRow.EndsWait.
func (s *state) endsOptionalWait(j *job, old, a *allocation) bool {
	firstRestart := old.restarts == 0 && a.restarts > 0
	becameUnhealthy := a.health != old.health && a.health == api.HealthUnhealthy
	troubled := firstRestart || becameUnhealthy
	optional := func(d api.Dependency) bool { return d.Optional && d.Task == s.names[a.task] }
	return troubled && slices.ContainsFunc(j.current().Tasks, func(t *api.Task) bool {
		return slices.ContainsFunc(t.DependsOn, optional)
	})
}

// deleteAllocation deletes a terminal allocation.
func (s *state) deleteAllocation(a allocation) {
	j := s.jobs.get(s.names[a.job])
	t := s.counters(a.job)
	s.countSlot(&t, j, s.allocations.representativeOf(a.position), -1)
	s.allocations.rows.Delete(a)
	s.allocations.bySlot.Delete(a.slotKey())
	s.allocations.byNode.Delete(a.nodeKey())
	s.allocations.messages.Delete(messages{id: a.id})
	s.allocations.trackers.Delete(tracker{id: a.id})
	s.unbindPorts(a.id)
	s.deleteClaims(a.id)
	s.stored.add(api.RootNamespaceOf(j.name), -allocationBytes)
	s.countSlot(&t, j, s.allocations.representativeOf(a.position), 1)
	t.allocations = s.index
	s.jobs.counters.Set(t)
	s.updateSurplus(a)
	if j.everyNode() {
		s.releaseSlot(j, a)
	}
	node, _ := s.nodes.get(s.names[a.node])
	node.touched = s.index
	s.nodes.rows.Set(node)
	s.touchAllocation(a)
	s.deleted[TableAllocations] = s.index
}

// setMessages stores an allocation's messages, or deletes the row if there are none.
func (s *state) setMessages(r messages) {
	if r.message == "" && r.reason == "" {
		s.allocations.messages.Delete(r)
		return
	}
	s.allocations.messages.Set(r)
}

func (t *tables) messages(id api.ID) messages {
	r, _ := t.allocations.messages.Get(messages{id: id})
	r.id = id
	return r
}

func (s *state) touchAllocation(a allocation) {
	s.touch(WatchKey{Table: TableAllocations, ID: a.id})
	s.touch(WatchKey{Table: TableNodeAllocations, Key: s.names[a.node]})
	s.touch(WatchKey{Table: TableJobAllocations, Key: s.names[a.job]})
}

// persistAllocations writes each allocation together with its ports and messages.
func (t *tables) persistAllocations(k *snapshotWriter) {
	t.allocations.rows.Scan(func(a allocation) bool {
		k.Uvarint(uint64(a.id))
		k.Uvarint(uint64(a.replaces))
		k.Uvarint(uint64(a.evaluation))
		k.Uvarint(a.create)
		k.Uvarint(a.modify)
		k.Varint(a.createdAt)
		k.Varint(a.modifiedAt)
		k.Uvarint(a.seq)
		k.Varint(a.started)
		k.Varint(a.finished)
		k.resources(a.held)
		k.name(a.job)
		k.name(a.task)
		k.Uvarint(uint64(a.slot))
		k.name(a.node)
		k.Uvarint(uint64(a.version))
		k.Uvarint(uint64(a.restarts))
		k.Varint(int64(a.exit))
		k.Uint8(uint8(a.desired))
		k.Bool(a.skipShutdownDelay)
		k.Uint8(uint8(a.phase))
		k.Uint8(uint8(a.health))
		k.Uint8(uint8(a.failure))
		k.Uint8(a.signal)
		k.Bool(a.reloading)
		k.Varint(a.reloadedAt)
		k.Uint8(uint8(a.routing))
		k.Varint(a.progressAt)
		k.Bool(a.lastResort)
		k.Uvarint(a.tokenIndex)
		k.Uvarint(a.assigned)
		text := t.messages(a.id)
		k.String(string(text.message))
		k.String(string(text.reason))
		ports := t.ports.bindingsOf(a.id)
		k.Uvarint(uint64(len(ports)))
		for _, b := range ports {
			k.name(b.label)
			k.Uint16(b.host)
			k.Uint16(b.to)
			k.Uint16(b.count)
		}
		return k.row()
	})
}

func (l *loader) restoreAllocation(r *reader) {
	if l.nodes == nil {
		l.begin()
	}
	s := l.state
	a := allocation{id: api.ID(r.Uvarint()), replaces: api.ID(r.Uvarint()), evaluation: api.ID(r.Uvarint()),
		create: r.Uvarint(), modify: r.Uvarint(), createdAt: r.Varint(), modifiedAt: r.Varint(), seq: r.Uvarint(),
		started: r.Varint(), finished: r.Varint(), held: r.resources(),
		position: position{job: s.handle(r), task: s.handle(r), slot: r.Uvarint32(), node: s.handle(r)},
		version:  r.Uvarint32(), restarts: r.Uvarint32(),
		exit: int32(r.Varint()), desiredState: desiredState{desired: api.Desired(r.Uint8()),
			skipShutdownDelay: r.Bool()},
		phase: api.Phase(r.Uint8()), health: api.HealthStatus(r.Uint8()), failure: model.Failure(r.Uint8()),
		signal: r.Uint8(), reloading: r.Bool(), reloadedAt: r.Varint(), routing: model.RoutingState(r.Uint8()),
		progressAt: r.Varint(), lastResort: r.Bool(), tokenIndex: r.Uvarint(), assigned: r.Uvarint()}
	text := messages{id: a.id, message: api.Reason(r.String()), reason: api.Reason(r.String())}
	const boundSize = 5
	ports := wire.Slice[binding](r.Count(boundSize))
	for i := range ports {
		ports[i] = binding{owner: a.id, index: uint8(i), label: s.handle(r), host: r.Uint16(), to: r.Uint16(),
			count: r.Uint16()}
	}
	if r.Err != nil {
		return
	}
	dangling := !l.nodes[a.node] || !l.jobs[a.job]
	malformed := a.phase > api.PhaseLost || len(ports) > 255
	if a.id <= l.last || dangling || malformed {
		r.Fail("allocation %d is out of order or refers to an unknown job or node", a.id)
		return
	}
	if model.HealthOf(a.phase, a.health) != a.health {
		r.Fail("allocation %d has an invalid health status", a.id)
		return
	}
	l.last = a.id
	s.allocations.rows.Load(a)
	l.bySlot = append(l.bySlot, a.slotKey())
	l.byNode = append(l.byNode, a.nodeKey())
	if text.message != "" || text.reason != "" {
		s.allocations.messages.Load(text)
	}
	for _, b := range ports {
		s.ports.bindings.Load(b)
		if a.live() {
			l.held = slices.AppendSeq(l.held, b.heldBy(a.node))
		}
	}
}
