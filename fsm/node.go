package fsm

import (
	"iter"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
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

func (n nodeRow) key() string { return n.id }

type nodeTables struct {
	rows    counterTree[string, nodeRow] // by ID
	byField rowtree.Tree[nodeEntry]
	order   *nodeOrder // order is replaced whenever a node is added or deleted.
	// disconnected holds the sorted handles of disconnected nodes that still have live allocations. It is
	// copy-on-write.
	disconnected []uint32

	rebalance *model.Rebalance // most recent rebalance, if any; immutable
}

func newNodeTables() nodeTables {
	return nodeTables{rows: newCounterTree[string, nodeRow](), byField: rowtree.New(nodeEntryLess), order: &nodeOrder{}}
}

func (t *nodeTables) copy() nodeTables {
	return nodeTables{rows: t.rows.Copy(), byField: t.byField.Copy(), order: t.order, disconnected: t.disconnected,
		rebalance: t.rebalance}
}

func (t *nodeTables) get(id string) (nodeRow, bool) { return t.rows.Get(id) }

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
	o.ready(t)
	if int(handle) < len(o.ordinals) {
		return int(o.ordinals[handle])
	}
	return -1
}

// handle returns the handle of the node with the given ordinal, or 0 if there is none.
func (o *nodeOrder) handle(t *nodeTables, ordinal int) uint32 {
	o.ready(t)
	if ordinal >= 0 && ordinal < len(o.handles) {
		return o.handles[ordinal]
	}
	return 0
}

// putNode stores a row. It modifies n.node, so that must be a copy that no snapshot shares.
func (s *state) putNode(n nodeRow) {
	old, known := s.nodes.get(n.id)
	n.node.ModifyIndex = s.index
	s.nodes.reindex(old.node, n.node)
	s.nodes.rows.Set(n)
	s.nodes.updateDisconnected(n.handle, n.node.Disconnected())
	s.touch(WatchKey{Table: TableNodes, Key: n.id})
	switch {
	case n.node.Ready():
		s.resourcesFreed()
		s.nodeAvailable(n.id)
	case known && old.node.Ready():
		s.nodeUnavailable()
	case known && old.node.Status == api.NodeDown:
		s.resourcesFreed() // A slot may be waiting for its data on this node.
	}
	hasData := len(n.node.Volumes)+len(n.node.SharedDirectories) > 0
	hadVolumes := known && len(old.node.Volumes) > 0
	if hasData || hadVolumes {
		// Wake blocked evaluations. This node's volumes may have prevented their jobs from using volumes on other
		// nodes.
		s.resourcesFreed()
	}
}

// withStatus returns a copy of n with the node's status updated.
func (s *state) withStatus(n nodeRow, to api.NodeStatus, reason api.Reason) nodeRow {
	changed := *n.node
	if changed.Status != to {
		changed.StatusAt = time.Unix(0, s.now).UTC()
	}
	changed.Status, changed.StatusReason = to, reason
	n.node = &changed
	return n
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

// liveAllocations returns the node's non-terminal allocations.
func (t *tables) liveAllocations(node uint32) []allocation {
	var out []allocation
	t.eachOfNode(node, func(a allocation) bool {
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

// NodeName returns the name of the node with the given ID. A removed node also gets its short ID, because another
// may have the name now.
func (s *Snapshot) NodeName(id string) string {
	if n, ok := s.nodes.get(id); ok {
		return n.node.Name
	}
	const shortID = 8
	short := id[:min(len(id), shortID)]
	if key := s.MemberKey(id); key != nil && key.Name != "" {
		return key.Name + " (" + short + ")"
	}
	return short
}

// NodeHeld returns the resources allocated on the given node, along with its live and running allocation counts.
func (s *Snapshot) NodeHeld(id string) (held api.Resources, live, running int) {
	n, _ := s.nodes.get(id)
	return n.held, int(n.live), int(n.running)
}

// FindNodes returns the nodes whose ID starts with the prefix, ordered by ID.
func (s *Snapshot) FindNodes(prefix string) []*api.Node {
	var out []*api.Node
	s.nodes.rows.Ascend(prefix, func(n nodeRow) bool {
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
	_, twice := s.nodes.get(n.node.ID)
	if r.Err != nil {
		return
	}
	if !ok || twice {
		r.Fail("node %q is a duplicate or is missing from the snapshot's name table", n.node.ID)
		return
	}
	n.id, n.handle = n.node.ID, handle
	s.syncDevices(&n)
	s.nodes.reindex(nil, n.node)
	s.nodes.rows.Set(n)
	s.nodes.updateDisconnected(n.handle, n.node.Disconnected())
}
