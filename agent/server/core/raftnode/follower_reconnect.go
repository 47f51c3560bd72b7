package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// reconnectWait limits how long replication blocks waiting for a follower to reconnect. The limit is needed because a
// blocked replication goroutine can't notice that this server has lost leadership.
const reconnectWait = time.Minute

// reconnects resumes replication as soon as an unreachable follower comes back. Raft retries failed appends with an
// exponential backoff of up to 10s, during which the follower can't catch up or become leader. Heartbeats are retried
// much more often, so we block a failed append until a heartbeat succeeds. Raft then sees only a single failure and
// barely backs off.
type reconnects struct {
	mu      sync.Mutex
	waiters map[raft.ServerID]chan struct{} // closed after the next successful heartbeat
	closed  bool
}

// next returns a channel that is closed when the next heartbeat to the given server succeeds or when r is closed.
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

// close unblocks all waiters.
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
