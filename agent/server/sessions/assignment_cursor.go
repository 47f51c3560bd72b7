package sessions

import (
	"iter"
	"sync"
	"time"

	"cube/api"
	"cube/fsm"
)

// Cursors contains an assignment cursor for each node that polls this server. A cursor knows which assignments its node
// has received. So the cost of a poll only depends on the number of changes, and a row that changed only because the
// node reported its status is not sent back to the node.
type Cursors struct {
	mu    sync.Mutex
	nodes map[string]*Cursor
}

// Cursor is what one incarnation of a node has received. Only one poll may use it at a time.
type Cursor struct {
	Next time.Time // earliest time of the node's next answer with changes

	incarnation uint64
	epoch       uint32
	index       uint64              // index of the node's next poll if it has received everything
	scanned     uint64              // no change up to this index concerns the node
	received    map[api.ID]received // nil: not known yet
}

// received is the part of an allocation that a node acts on.
type received struct {
	version           uint64
	desired           api.Desired
	skipShutdownDelay bool
}

// NewCursors returns an empty set of cursors.
func NewCursors() *Cursors { return &Cursors{nodes: make(map[string]*Cursor)} }

// Take returns a node's cursor for one poll. If the node's index differs from that of its last answer, the node has
// missed an answer or was restarted. The cursor then starts over from the node's index.
func (c *Cursors) Take(r *api.PollRequest) *Cursor {
	c.mu.Lock()
	n := c.nodes[r.Node]
	delete(c.nodes, r.Node)
	c.mu.Unlock()
	if n == nil || n.incarnation != r.Incarnation {
		n = &Cursor{incarnation: r.Incarnation}
	}
	if n.received == nil || n.epoch != r.Epoch || n.index != r.Index || r.Index == 0 {
		n.epoch = r.Epoch
		n.index = r.Index
		n.scanned = r.Index
		n.received = nil
	}
	return n
}

// Put keeps a cursor for the node's next poll.
func (c *Cursors) Put(r *api.PollRequest, n *Cursor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[r.Node] = n
}

// Remove drops the cursor of an incarnation whose session has ended.
func (c *Cursors) Remove(node string, incarnation uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.nodes[node]; n != nil && n.incarnation == incarnation {
		delete(c.nodes, node)
	}
}

// load determines what the node has already received: its allocations that have not changed since the index in its
// poll.
func (n *Cursor) load(snapshot *fsm.Snapshot, r *api.PollRequest) {
	if n.received != nil {
		return
	}
	n.received = make(map[api.ID]received)
	if r.Index == 0 {
		return
	}
	for row := range snapshot.NodeRows(r.Node, 0) {
		if row.ModifyIndex <= r.Index {
			n.received[row.ID] = received{row.Version, row.Desired, row.SkipShutdownDelay}
		}
	}
}

// HasChanges reports whether there are changes that the node must receive.
func (n *Cursor) HasChanges(snapshot *fsm.Snapshot, r *api.PollRequest) bool {
	n.load(snapshot, r)
	for row := range snapshot.NodeRows(r.Node, n.scanned) {
		if n.changed(&row) {
			return true
		}
	}
	n.scanned = snapshot.Index()
	return false
}

// changed reports whether the node must receive a row. It already knows about instances that have ended, because it
// reported their end.
func (n *Cursor) changed(row *api.AllocationRow) bool {
	if row.Phase.Terminal() {
		delete(n.received, row.ID)
		return false
	}
	known, ok := n.received[row.ID]
	return !ok || known != received{row.Version, row.Desired, row.SkipShutdownDelay}
}

// Advance returns the changed allocations and records that the node has received them.
func (n *Cursor) Advance(snapshot *fsm.Snapshot, r *api.PollRequest) iter.Seq[*api.AllocationRow] {
	return func(yield func(*api.AllocationRow) bool) {
		n.load(snapshot, r)
		for row := range snapshot.NodeRows(r.Node, n.scanned) {
			if !n.changed(&row) {
				continue
			}
			n.received[row.ID] = received{row.Version, row.Desired, row.SkipShutdownDelay}
			if !yield(&row) {
				n.received = nil // the node did not receive everything
				return
			}
		}
		n.scanned = snapshot.Index()
		n.index = snapshot.Index()
	}
}
