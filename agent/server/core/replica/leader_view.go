package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/internal/lib/signal"
)

// leaderView tracks which server this server believes to be the leader.
type leaderView struct {
	changed signal.Broadcast
	stopped atomic.Bool // the server is shutting down, so the view no longer changes

	mu    sync.Mutex
	id    string
	addr  string
	since time.Time // when the current leader was first seen, or when the last leader was lost
	seen  bool      // whether there has been a leader since this server started
}

func (v *leaderView) set(id, addr string) {
	v.mu.Lock()
	v.seen = v.seen || id != ""
	same := v.id == id && v.addr == addr && !v.since.IsZero()
	if !same {
		v.id, v.addr, v.since = id, addr, time.Now()
	}
	v.mu.Unlock()
	if !same {
		v.changed.Notify()
	}
}

func (v *leaderView) get() (id, addr string, since time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.id, v.addr, v.since
}

// seenWithin reports whether this server has had a known leader within the last d.
func (v *leaderView) seenWithin(d time.Duration) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.id != "" {
		return true
	}
	return v.seen && time.Since(v.since) < d
}

// LeaderInfo returns the current leader. The second result is true if this server is the leader and is ready to serve
// requests. The third is false if there is no leader, or if this server was just elected and is still catching up.
func (r *Replica) LeaderInfo() (leader api.Leader, self, known bool) {
	if r.leadership.Load() != nil {
		return api.Leader{ID: r.self.ID, Name: r.self.Name, Address: r.self.Address}, true, true
	}
	id, addr, _ := r.leader.get()
	if id == "" || id == r.self.ID {
		return api.Leader{}, false, false
	}
	return api.Leader{ID: id, Name: r.ServerName(id), Address: addr}, false, true
}

// LeaderChanged returns a channel that is closed when the result of LeaderInfo may have changed. To avoid missing a
// change, get the channel before calling LeaderInfo.
func (r *Replica) LeaderChanged() <-chan struct{} { return r.leader.changed.Wait() }

// WatchLeader updates the leader view until ctx is done.
func (r *Replica) WatchLeader(ctx context.Context) error {
	// A buffer of one is enough because we query Raft for the current leader after each observation.
	seen := make(chan raft.Observation, 1)
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r.node.RegisterObserver(observer)
	defer r.node.DeregisterObserver(observer)
	for {
		addr, id := r.node.LeaderWithID()
		stalled, diskChanged := r.node.Stalled()
		if stalled { // This server can neither lead nor follow, so callers must go elsewhere.
			addr, id = "", ""
			if l := r.Leadership(); l != nil {
				l.Restart() // The next leadership begins with a write, so it waits for the disk.
			}
		}
		r.leader.set(string(id), string(addr))
		if id == "" && r.removed() {
			r.logger.Error(
				"this server was removed from the cluster and should be stopped. To rejoin, delete only DATA-DIR/server and start it with -join")
		}
		select {
		case <-seen:
		case <-diskChanged:
		case <-ctx.Done():
			r.leader.stopped.Store(true)
			r.leader.changed.Notify()
			return nil
		}
	}
}

// LeaderChangedAt returns when the current leader was first seen, or when the last one was lost.
func (r *Replica) LeaderChangedAt() time.Time {
	_, _, since := r.leader.get()
	return since
}

// HadLeaderWithin reports whether this server knows a leader, or lost it less than d ago.
func (r *Replica) HadLeaderWithin(d time.Duration) bool { return r.leader.seenWithin(d) }

// LowDisk returns what this server's disk is short of, or the zero value.
func (r *Replica) LowDisk() api.LowDisk { return r.node.LowDisk() }
