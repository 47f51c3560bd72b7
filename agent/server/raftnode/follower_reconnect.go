package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// reconnectWait is the maximum wait for a server to come back. While raft's replication waits, it does not notice that
// this server is no longer the leader.
const reconnectWait = time.Minute

// reconnects detects when an unreachable server is back. raft retries entries with pauses that double up to 10 s. So a
// server that was away for some time would have to wait about as long again for its entries, and could not become
// leader until then. Heartbeats are retried much more often. So failed requests wait here until a heartbeat has
// succeeded, and raft counts only one failure.
type reconnects struct {
	mu      sync.Mutex
	waiters map[raft.ServerID]chan struct{} // closed after the next successful heartbeat
	closed  bool
}

// next returns a channel that is closed after the next successful heartbeat to a server, or by close.
func (r *reconnects) next(id raft.ServerID) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.waiters[id]
	if c == nil {
		c = make(chan struct{})
		if r.closed {
			close(c)
			return c
		}
		if r.waiters == nil {
			r.waiters = make(map[raft.ServerID]chan struct{})
		}
		r.waiters[id] = c
	}
	return c
}

// reached records a successful heartbeat.
func (r *reconnects) reached(id raft.ServerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.waiters[id]; c != nil {
		close(c)
		delete(r.waiters, id)
	}
}

// close ends all waits.
func (r *reconnects) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for _, c := range r.waiters {
		close(c)
	}
	r.waiters = nil
}

func (r *reconnects) wait(next <-chan struct{}) {
	t := time.NewTimer(reconnectWait)
	defer t.Stop()
	select {
	case <-next:
	case <-t.C:
	}
}
