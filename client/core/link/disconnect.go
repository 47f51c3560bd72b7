package link

import (
	"time"

	"cube/client/core/runner"
	"cube/client/core/state"
)

// A node counts as disconnected while it can't reach a server that has a leader. If a task sets stop_on_client_after,
// its instances are stopped once the node has been disconnected for that long, because the servers may have replaced
// them by then. If the agent or Docker can't do that, the lease process kills them.

// HasLeader reports whether the node is connected to a server that has a leader.
func (l *Link) HasLeader() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn != nil && l.disconnectedSince.IsZero()
}

// startDisconnected marks the node as disconnected when the agent starts. If the node was already disconnected before
// the restart, the original disconnect time is kept.
func (l *Link) startDisconnected(heard time.Time) {
	since := l.ClusterState().DisconnectedSince
	if since.IsZero() || since.After(heard) {
		since = heard
	}
	l.disconnected(since)
}

// disconnected marks the node as disconnected as of the given time. It is a no-op if the node is already disconnected.
// The time is persisted in state.db to survive agent restarts.
func (l *Link) disconnected(since time.Time) {
	l.mu.Lock()
	first := l.disconnectedSince.IsZero()
	if first {
		l.disconnectedSince = since
	}
	l.mu.Unlock()
	if first {
		l.updateClusterState(func(s *state.Cluster) { s.DisconnectedSince = since.Round(0) })
		l.runner.Post(func(r *runner.Loop) { r.Disconnected(since) })
	}
}

// reconnected records that the node has reached a server that has a leader.
func (l *Link) reconnected() {
	l.mu.Lock()
	first := !l.disconnectedSince.IsZero()
	l.disconnectedSince = time.Time{}
	l.mu.Unlock()
	if first {
		l.updateClusterState(func(s *state.Cluster) { s.DisconnectedSince = time.Time{} })
		l.runner.Post((*runner.Loop).Reconnected)
	}
}
