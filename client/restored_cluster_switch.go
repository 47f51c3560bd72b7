package client

import (
	"context"
	"maps"
	"slices"

	"cube/client/driver"
)

// switchToRestoredCluster makes the node leave its cluster if the agent's own server now holds a different one. This is
// the normal result of restoring a backup on a new machine, whose client has already joined the server's empty cluster.
// The next registration joins the restored cluster under the same node ID.
//
// A node that still has instances stays where it is. Switching would mean stopping them, and the operator may have
// restored the wrong backup. This method must only be called between sessions.
func (l *link) switchToRestoredCluster(ctx context.Context) {
	if l.c.cfg.RestoredCluster == nil {
		return
	}
	old, restored := l.clusterState().Cluster, l.c.cfg.RestoredCluster()
	if old == "" || restored == "" || restored == old {
		return
	}
	left := false
	if err := l.runner.postAndWait(ctx, func() { left = l.runner.leaveClusterIfIdle() }); err != nil || !left {
		return
	}
	l.log.Info("joining the restored cluster of this agent's server", "from", old, "to", restored)
	l.c.mu.Lock()
	l.c.driverOwner = driver.Owner{NodeID: l.c.id}
	l.c.mu.Unlock()
	l.mu.Lock()
	l.pollIndex, l.registered, l.tableCurrent = 0, false, false
	l.mu.Unlock()
	l.updateClusterState(func(c *clusterState) { *c = clusterState{Servers: c.Servers} })
}

// leaveClusterIfIdle deletes the ended allocations and releases the drivers. It returns false and changes nothing if an
// instance may still be running, or if an allocation has the only copy of its sticky data.
func (r *runner) leaveClusterIfIdle() bool {
	if !r.allDriversListed() {
		return false
	}
	for _, a := range r.allocs {
		if a.Stage != stageTerminal || !a.isCleanedUp() || r.isSticky(a) && !a.DataTaken {
			return false
		}
	}
	r.ended = slices.Collect(maps.Keys(r.allocs)) // Include those whose last status never reached a server.
	for i := range slices.Backward(r.ended) {
		r.forget(i)
	}
	r.forgetSpecs()
	r.flush() // After a crash, the old allocations must not reappear in the new cluster.
	for _, d := range r.drivers {
		d.stopWatching()
	}
	clear(r.drivers)
	return true
}
