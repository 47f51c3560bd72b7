package replica

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// maxGroupBytes is the size at which a group of entries is worth a disk write of its own.
const maxGroupBytes = 32 << 10

// groupCommit holds back small entries while another one is known to follow soon, so that they share its disk writes,
// its round trips and its copy of the state. It keeps entries in order, and is safe for concurrent use.
type groupCommit struct {
	apply func(data []byte, timeout time.Duration) raft.ApplyFuture

	mu    sync.Mutex
	until time.Time // entries wait until then at the latest
	timer *time.Timer
	held  []*heldEntry
	bytes int
}

type heldEntry struct {
	data   []byte
	sent   chan struct{} // closed once future is set
	future raft.ApplyFuture
}

// add returns a function that waits until Raft has the entry.
func (g *groupCommit) add(data []byte) func() raft.ApplyFuture {
	g.mu.Lock()
	wait := time.Until(g.until)
	if len(g.held) == 0 && wait <= 0 {
		g.mu.Unlock()
		future := g.apply(data, enqueueTimeout)
		return func() raft.ApplyFuture { return future }
	}
	defer g.mu.Unlock()
	e := &heldEntry{data: data, sent: make(chan struct{})}
	g.held = append(g.held, e)
	g.bytes += len(data)
	if g.bytes >= maxGroupBytes {
		g.send()
	} else if len(g.held) == 1 {
		g.timer = time.AfterFunc(wait, func() { g.flush(0) })
	}
	return func() raft.ApplyFuture {
		<-e.sent
		return e.future
	}
}

// flush sends the held entries. It then holds back new entries for the duration d.
func (g *groupCommit) flush(d time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.send()
	g.until = time.Now().Add(d)
}

func (g *groupCommit) send() {
	if g.timer != nil {
		g.timer.Stop()
	}
	deadline := time.Now().Add(enqueueTimeout) // for the whole group, because all other writers wait for it
	for _, e := range g.held {
		e.future = g.apply(e.data, max(time.Until(deadline), time.Millisecond))
	}
	// Only wake the writers now. Waking them earlier would give Raft time to start with half of the group.
	for _, e := range g.held {
		close(e.sent)
	}
	g.held, g.bytes = nil, 0
}

// FlushAndHold sends the entries that have been held back, and holds back small entries until the next call, for at
// most d. It is for a caller that writes at least that often.
func (p *proposer) FlushAndHold(d time.Duration) { p.group.flush(d) }
