package client

import (
	"time"

	"cube/client/instance"
)

// A node counts as disconnected while it can't reach a server that has a leader. If a task sets stop_on_client_after,
// its instances are stopped once the node has been disconnected for that long, because the servers may have replaced
// them by then.

// startDisconnected marks the node as disconnected when the agent starts. If the node was already disconnected before
// the restart, the original disconnect time is kept.
func (l *link) startDisconnected(now time.Time) {
	since := l.clusterState().DisconnectedSince
	if since.IsZero() || since.After(now) {
		since = now
	}
	l.disconnected(since)
}

// disconnected marks the node as disconnected as of the given time. It is a no-op if the node is already disconnected.
// The time is persisted in state.db to survive agent restarts.
func (l *link) disconnected(since time.Time) {
	l.mu.Lock()
	first := l.disconnectedSince.IsZero()
	if first {
		l.disconnectedSince = since
	}
	l.mu.Unlock()
	if first {
		l.updateClusterState(func(s *clusterState) { s.DisconnectedSince = since.Round(0) })
		l.runner.post(func() { l.runner.disconnected(since) })
	}
}

// reconnected records that the node has reached a server that has a leader.
func (l *link) reconnected() {
	l.mu.Lock()
	first := !l.disconnectedSince.IsZero()
	l.disconnectedSince = time.Time{}
	l.mu.Unlock()
	if first {
		l.updateClusterState(func(s *clusterState) { s.DisconnectedSince = time.Time{} })
		l.runner.post(l.runner.reconnected)
	}
}

func (r *runner) disconnected(since time.Time) {
	for _, a := range r.allocs {
		note(a, instance.Disconnected{Since: since})
		r.markDirty(a)
	}
}

// reconnected tells all allocations that the node is connected again. Timers don't fire while the machine is suspended,
// so some instances may still be running past their disconnect deadline. Those are stopped first.
func (r *runner) reconnected() {
	for _, a := range r.allocs {
		if at := a.DisconnectDeadline(r.policy(a)); !at.IsZero() && !time.Now().Before(at) {
			r.handle(a, instance.Tick{})
		}
		note(a, instance.Disconnected{})
	}
}
