package fsm

import (
	"iter"
	"strings"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"cube/api"
)

// nodeRow is a row in the node table, holding a node and its counters.
type nodeRow struct {
	id      string
	node    *api.Node // node is immutable. To change it, store a new copy.
	handle  uint32    // handle of the node ID
	live    int32     // non-terminal allocations
	running int32     // running allocations
	held    api.Resources
	excess  api.Resources // amount by which the node is overcommitted after losing resources
	touched uint64        // index of the last allocation change on this node
	devices []deviceUse   // devices is copy-on-write. See syncDevices for its order.
}

type nodeTables struct {
	rows  *btree.BTreeG[nodeRow] // by ID
	order *nodeOrder             // order is replaced whenever a node is added or deleted.
	// Disconnected holds the sorted handles of disconnected nodes that still have live allocations. It is
	// copy-on-write.
	disconnected []uint32

	rebalance *api.Rebalance // most recent rebalance, if any; immutable
}

func newNodeTables() nodeTables {
	return nodeTables{rows: newTree(func(a, b nodeRow) bool { return a.id < b.id }), order: &nodeOrder{}}
}

func (t *nodeTables) copy() nodeTables {
	return nodeTables{rows: t.rows.Copy(), order: t.order, disconnected: t.disconnected, rebalance: t.rebalance}
}

func (t *nodeTables) get(id string) (nodeRow, bool) { return t.rows.Get(nodeRow{id: id}) }

// nodeOrder maps between node handles and ordinals. It is computed lazily and shared by all snapshots with the same set
// of nodes.
type nodeOrder struct {
	once     sync.Once
	ordinals []int32  // ordinals is indexed by handle. Handles that don't belong to a node map to -1.
	handles  []uint32 // by ordinal
}

func (o *nodeOrder) ready(t *nodeTables) *nodeOrder {
	o.once.Do(func() {
		last := uint32(0)
		t.rows.Scan(func(n nodeRow) bool {
			o.handles = append(o.handles, n.handle)
			last = max(last, n.handle)
			return true
		})
		o.ordinals = make([]int32, last+1)
		for i := range o.ordinals {
			o.ordinals[i] = -1
		}
		for ordinal, h := range o.handles {
			o.ordinals[h] = int32(ordinal)
		}
	})
	return o
}

func (o *nodeOrder) ordinal(t *nodeTables, handle uint32) int {
	if o.ready(t); int(handle) < len(o.ordinals) {
		return int(o.ordinals[handle])
	}
	return -1
}

// handle returns the handle of the node with the given ordinal, or 0 if there is none.
func (o *nodeOrder) handle(t *nodeTables, ordinal int) uint32 {
	if o.ready(t); ordinal >= 0 && ordinal < len(o.handles) {
		return o.handles[ordinal]
	}
	return 0
}

func (s *state) putNode(n nodeRow) {
	old, known := s.nodes.get(n.id)
	n.node.ModifyIndex = s.index
	s.nodes.rows.Set(n)
	s.nodes.updateDisconnected(n.handle, n.node.Disconnected())
	s.touch(WatchKey{Table: TableNodes, Key: n.id})
	switch {
	case n.node.Ready():
		s.resourcesFreed()
		s.nodeAvailable(n.id)
	case known && old.node.Ready():
		s.nodeUnavailable()
	}
}

// withStatus returns a copy of n with the node's status updated.
func (s *state) withStatus(n nodeRow, to api.NodeStatus, reason string) nodeRow {
	changed := *n.node
	if changed.Status != to {
		changed.StatusAt = time.Unix(0, s.now).UTC()
	}
	changed.Status, changed.StatusReason = to, reason
	n.node = &changed
	return n
}

// RegisterNode adds or updates a node. Ready indicates that the node has no leftover instances to clean up. JudgedOn is
// the node's modify index at the time the server computed Ready, or 0 for a new node. If the node has changed since
// then, its allocations may have been marked lost and now need to be cleaned up, so Ready is ignored.
type RegisterNode struct {
	Node     *api.Node
	Ready    bool
	JudgedOn uint64 `json:",omitempty"`
}

func (*RegisterNode) kind() Kind { return kindRegisterNode }

func (s *state) registerNode(b *RegisterNode) Result {
	if b.Node == nil || b.Node.ID == "" {
		return refused(s.index, api.Errorf(api.CodeInvalid, "node ID must not be empty"))
	}
	if r := b.Node.Resources; r.CPU < 0 || r.Memory < 0 || r.Disk < 0 {
		return refused(s.index, api.Errorf(api.CodeInvalid, "node %s must not have negative resources",
			b.Node.ID))
	}
	if err := api.CheckDevices(b.Node.Devices); err != nil {
		return refused(s.index, api.Errorf(api.CodeInvalid, "failed to register node %s: %w", b.Node.ID, err))
	}
	if err := api.CheckVolumes(b.Node.Volumes); err != nil {
		return refused(s.index, api.Errorf(api.CodeInvalid, "failed to register node %s: %w", b.Node.ID, err))
	}
	node := *b.Node
	node.CreateIndex = s.index
	node.Status = ""
	node.StatusReason = ""
	node.StatusAt = time.Time{}
	node.Ineligible = false
	node.EligibilityAt = time.Time{}
	node.EligibilityBy = ""
	node.EligibilityReason = ""
	node.Drain, node.Disconnection = nil, nil
	node.MovingVolumes = s.volumes.locked(node.ID)
	status, event := api.NodeInitializing, api.Event{Type: api.EventRegistered, Node: node.ID}
	row, known := s.nodes.get(node.ID)
	if known {
		old := row.node
		node.CreateIndex = old.CreateIndex
		node.Ineligible = old.Ineligible
		node.EligibilityAt = old.EligibilityAt
		node.Drain = old.Drain
		node.EligibilityBy, node.EligibilityReason = old.EligibilityBy, old.EligibilityReason
		node.Status = old.Status
		node.StatusAt = old.StatusAt
		node.Disconnection = old.Disconnection
		if old.Status == api.NodeReady && old.Incarnation == node.Incarnation {
			// The agent has not restarted and is only reporting a change, so it has no leftover instances to clean up.
			status = api.NodeReady
			event.Type, event.Detail = api.EventChanged, node.Changes(old)
		}
	} else {
		row.id, row.handle = node.ID, s.intern(node.ID)
		s.nodes.order = &nodeOrder{}
	}
	if b.Ready && (!known || b.JudgedOn == 0 || b.JudgedOn == row.node.ModifyIndex) {
		status = api.NodeReady
	}
	if node.Disconnected() { // the node must report its allocations before it can be ready
		status = api.NodeInitializing
		s.resetReports(row.handle)
		row, _ = s.nodes.get(node.ID)
	}
	row.node = &node
	row.excess = excessOf(&row)
	s.syncDevices(&row)
	s.putNode(s.withStatus(row, status, ""))
	s.refreshBindings(&node)
	if event.Type == api.EventRegistered || event.Detail != "" {
		s.emit(event)
	}
	if status == api.NodeReady && node.Status != status {
		s.emit(api.Event{Type: api.EventReady, Node: node.ID})
	}
	return s.done()
}

// NodeReady marks a node as ready after it has cleaned up its leftover instances. The command is rejected if the node
// has since re-registered with a different incarnation.
type NodeReady struct {
	Node        string
	Incarnation uint64
}

func (*NodeReady) kind() Kind { return kindNodeReady }

func (s *state) nodeReady(b *NodeReady) Result {
	n, ok := s.nodes.get(b.Node)
	switch {
	case !ok:
		return refused(s.index, noNode(b.Node))
	case n.node.Incarnation != b.Incarnation:
		return refused(s.index, api.Errorf(api.CodeConflict,
			"node %s has re-registered (current incarnation is %d, got %d)",
			b.Node, n.node.Incarnation, b.Incarnation))
	case n.node.Status == api.NodeDown:
		return refused(s.index, api.Errorf(api.CodeConflict, "node %s is down and must register first", b.Node))
	case n.node.Status == api.NodeInitializing:
		ready := s.withStatus(n, api.NodeReady, "")
		s.putNode(s.reconnected(ready))
		s.emit(api.Event{Type: api.EventReady, Node: b.Node})
		if n.node.Disconnected() {
			s.evaluateKept(ready)
		}
	}
	return s.done()
}

func noNode(id string) error { return api.Errorf(api.CodeNotFound, "node %s not found", id) }

// excessOf returns the amount by which a node is overcommitted.
func excessOf(n *nodeRow) api.Resources {
	o := n.held.Sub(n.node.Resources)
	return api.Resources{CPU: max(0, o.CPU), Memory: max(0, o.Memory), Disk: max(0, o.Disk)}
}

func minResources(a, b api.Resources) api.Resources {
	return api.Resources{CPU: min(a.CPU, b.CPU), Memory: min(a.Memory, b.Memory), Disk: min(a.Disk, b.Disk)}
}

// addToNode adds a new allocation to the node's counters.
func (s *state) addToNode(a allocation) {
	n, _ := s.nodes.get(s.names[a.node])
	n.held = n.held.Add(a.held)
	n.live++
	n.touched = s.index
	s.nodes.rows.Set(n)
}

// updateHeld updates the node's counters when an allocation changes phase.
func (s *state) updateHeld(old, a allocation) {
	n, _ := s.nodes.get(s.names[a.node])
	if old.phase == api.PhaseRunning {
		n.running--
	}
	if a.phase == api.PhaseRunning {
		n.running++
	}
	if old.live() && !a.live() {
		n.live--
		n.held = n.held.Sub(a.held)
		n.excess = minResources(n.excess, excessOf(&n))
	}
	n.touched = s.index
	s.nodes.rows.Set(n)
}

// liveAllocations returns the node's non-terminal allocations in the order they were last modified.
func (t *tables) liveAllocations(node uint32) []allocation {
	var out []allocation
	t.eachOfNode(node, 0, func(a allocation) bool {
		if a.live() {
			out = append(out, a)
		}
		return true
	})
	return out
}

// Nodes yields each node and its allocated resources, ordered by node ID. A node's ordinal is its position in this
// sequence. Later snapshots yield the same *api.Node until the node itself changes, even if its allocations change.
func (s *Snapshot) Nodes() iter.Seq2[*api.Node, api.Resources] {
	return func(yield func(*api.Node, api.Resources) bool) {
		s.nodes.rows.Scan(func(n nodeRow) bool { return yield(n.node, n.held) })
	}
}

// Node returns the node with the given ID, or nil if there is none.
func (s *Snapshot) Node(id string) *api.Node {
	n, _ := s.nodes.get(id)
	return n.node
}

// NodeName returns the name of the node with the given ID, or the ID itself if the node does not exist.
func (s *Snapshot) NodeName(id string) string {
	if n, ok := s.nodes.get(id); ok {
		return n.node.Name
	}
	return id
}

// NodeHeld returns the resources allocated on the given node, along with its live and running allocation counts.
func (s *Snapshot) NodeHeld(id string) (held api.Resources, live, running int) {
	n, _ := s.nodes.get(id)
	return n.held, int(n.live), int(n.running)
}

// FindNodes returns the nodes whose ID starts with the prefix, ordered by ID.
func (s *Snapshot) FindNodes(prefix string) []*api.Node {
	var out []*api.Node
	s.nodes.rows.Ascend(nodeRow{id: prefix}, func(n nodeRow) bool {
		if !strings.HasPrefix(n.id, prefix) {
			return false
		}
		out = append(out, n.node)
		return true
	})
	return out
}

func (t *nodeTables) persist(k *snapshotWriter) {
	t.rows.Scan(func(n nodeRow) bool {
		k.json(n.node)
		k.resources(n.excess)
		k.Uvarint(n.touched)
		return k.row()
	})
}

func (s *state) restoreNode(r *reader) {
	n := nodeRow{node: &api.Node{}}
	r.json(n.node)
	n.excess, n.touched = r.resources(), r.Uvarint()
	handle, ok := s.handles[n.node.ID]
	if _, twice := s.nodes.get(n.node.ID); r.Err == nil && (!ok || twice) {
		r.Fail("node %q is a duplicate or is missing from the names section", n.node.ID)
	}
	if r.Err == nil {
		n.id, n.handle = n.node.ID, handle
		s.syncDevices(&n)
		s.nodes.rows.Set(n)
		s.nodes.updateDisconnected(n.handle, n.node.Disconnected())
	}
}
