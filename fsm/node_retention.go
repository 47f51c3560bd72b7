package fsm

import (
	"time"

	"cube/api"
)

// nodeRetention is how long a down node is retained. If the node comes back within this time, its eligibility setting
// is preserved.
const nodeRetention = 24 * time.Hour

// expired reports whether a node has been down long enough to be deleted.
func (t *tables) expired(n *nodeRow) bool {
	return n.node != nil && n.node.Status == api.NodeDown && n.live == 0 &&
		t.now-n.node.StatusAt.UnixNano() >= int64(nodeRetention)
}

func (t *tables) empty(node uint32) bool {
	empty := true
	t.eachOfNode(node, 0, func(allocation) bool { empty = false; return false })
	return empty
}

func (s *state) deleteNode(n nodeRow) {
	s.dropQuarantines(n.handle)
	s.nodes.rows.Delete(n)
	s.nodes.updateDisconnected(n.handle, false)
	s.nodes.order = &nodeOrder{}
	s.touch(WatchKey{Table: TableNodes, Key: n.id})
	s.emit(api.Event{Type: api.EventDeregistered, Node: n.id, By: s.by, Detail: api.TextReason(n.node.Name)})
	s.deleted[TableNodes], s.deleted[TableNodeAllocations] = s.index, s.index
}

// nodeGarbage adds an expired node's allocations to r. If no allocations remain, it adds the node itself.
func (s *Snapshot) nodeGarbage(n nodeRow, left *int, r *Reap) {
	if *left <= 0 {
		return
	}
	if s.empty(n.handle) {
		r.Nodes = append(r.Nodes, n.id)
		*left--
		return
	}
	s.eachOfNode(n.handle, 0, func(a allocation) bool {
		if s.reapable(&a) {
			r.Allocations = append(r.Allocations, a.id)
			*left--
		}
		return *left > 0
	})
}
