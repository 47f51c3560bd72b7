package sessions

import (
	"iter"
	"sync"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/model"
	"cube/internal/lib/rpc"
)

// Cursors holds an assignment cursor for each node that polls this server. A cursor tracks which assignments its node
// has received, so the cost of a poll depends only on the number of changes. It also prevents a node's own status
// updates from being echoed back to it.
type Cursors struct {
	mu    sync.Mutex
	nodes map[string]*Cursor
}

// Cursor tracks the assignments that have been sent to one incarnation of a node. Only one poll may use it at a time.
type Cursor struct {
	Next time.Time // earliest time at which more changes may be sent

	incarnation uint64
	epoch       uint32
	index       uint64              // index expected in the node's next poll
	resume      api.ID              // rpc.PollRequest.Next expected in that poll
	scanned     uint64              // All changes up to this index have either been sent or don't need to be.
	received    map[api.ID]received // nil until loaded
}

// received holds the allocation fields that trigger an update to the node when they change.
type received struct {
	version           uint64
	desired           api.Desired
	skipShutdownDelay bool
	tokenIndex        uint64
}

// NewCursors returns an empty set of cursors.
func NewCursors() *Cursors { return &Cursors{nodes: make(map[string]*Cursor)} }

// Take checks out a node's cursor for the duration of a poll. If the poll's index doesn't match the last response, the
// node has either missed that response or restarted. In that case, Take resets the cursor to the poll's index.
func (c *Cursors) Take(r *rpc.PollRequest) *Cursor {
	c.mu.Lock()
	n := c.nodes[r.Node]
	delete(c.nodes, r.Node)
	c.mu.Unlock()
	if n == nil || n.incarnation != r.Incarnation {
		n = &Cursor{incarnation: r.Incarnation}
	}
	if n.received == nil || n.epoch != r.Epoch || n.index != r.Index || n.resume != r.Next || r.Index == 0 {
		n.epoch = r.Epoch
		n.moveTo(r.Index, r.Next)
		n.received = nil
	}
	return n
}

// moveTo sets the position; see rpc.PollAnswer.Next.
func (n *Cursor) moveTo(index uint64, next api.ID) {
	n.index, n.resume = index, next
	n.scanned = index
	if next != 0 && index > 0 {
		n.scanned--
	}
}

// Put stores a cursor for the node's next poll.
func (c *Cursors) Put(r *rpc.PollRequest, n *Cursor) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[r.Node] = n
}

// Remove drops the cursor for the given node incarnation after its session ends.
func (c *Cursors) Remove(node string, incarnation uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.nodes[node]; n != nil && n.incarnation == incarnation {
		delete(c.nodes, node)
	}
}

// load initializes the cursor with the allocations that the node has already received, meaning those unchanged since
// the poll's index.
func (n *Cursor) load(snapshot *fsm.Snapshot, r *rpc.PollRequest) {
	if n.received != nil {
		return
	}
	n.received = make(map[api.ID]received)
	if r.Index == 0 {
		return
	}
	for row := range snapshot.NodeRows(r.Node, 0) {
		if row.ModifyIndex < r.Index || (row.ModifyIndex == r.Index && (r.Next == 0 || row.ID < r.Next)) {
			n.received[row.ID] = received{row.Version, row.Desired, row.SkipShutdownDelay, row.TokenIndex}
		}
	}
}

// HasChanges reports whether there are changes to send to the node.
func (n *Cursor) HasChanges(snapshot *fsm.Snapshot, r *rpc.PollRequest) bool {
	n.load(snapshot, r)
	for row := range snapshot.NodeRows(r.Node, n.scanned) {
		if n.changed(&row) {
			return true
		}
	}
	n.scanned = snapshot.Index()
	return false
}

// changed reports whether a row needs to be sent to the node. Terminal allocations are skipped because the node
// reported that status itself.
func (n *Cursor) changed(row *model.AllocationRow) bool {
	if row.Phase.Terminal() {
		delete(n.received, row.ID)
		return false
	}
	known, ok := n.received[row.ID]
	return !ok || known != received{row.Version, row.Desired, row.SkipShutdownDelay, row.TokenIndex}
}

// Advance returns the changed allocations and records that the node has received them. If the caller stops at a
// row, that row is the first of the next poll.
func (n *Cursor) Advance(snapshot *fsm.Snapshot, r *rpc.PollRequest) iter.Seq[*model.AllocationRow] {
	return func(yield func(*model.AllocationRow) bool) {
		n.load(snapshot, r)
		for row := range snapshot.NodeRows(r.Node, n.scanned) {
			if !n.changed(&row) {
				continue
			}
			if !yield(&row) {
				n.moveTo(row.ModifyIndex, row.ID)
				return
			}
			n.received[row.ID] = received{row.Version, row.Desired, row.SkipShutdownDelay, row.TokenIndex}
		}
		n.moveTo(snapshot.Index(), 0)
	}
}
