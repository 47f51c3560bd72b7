package scheduler

import (
	"cube/api"
)

// reconnected reports whether successor was placed as a temporary replacement while instance h was disconnected. If so,
// one of the two instances is now redundant. It returns false if h is due to be replaced anyway.
func (c *reconciler) reconnected(r *request, h, successor *api.AllocationRow) bool {
	return h.NodeOrdinal >= 0 &&
		placedForDisconnection(c.view.nodes[h.NodeOrdinal].Disconnection, successor.CreatedAt) &&
		r.task.Disconnect.Tolerated() &&
		h.Version == c.job.Version && successor.Version == c.job.Version && c.evicting(h) == nil &&
		c.moveOf(h.ID) == nil
}

// reconnect stops either the original instance or its replacement after the original reconnects. The decision is
// deferred until one of them is healthy or the deadline passes.
func (c *reconciler) reconnect(r *request, h, successor *api.AllocationRow) {
	node := c.view.nodes[h.NodeOrdinal]
	due := node.Disconnection.Until.Add(r.task.Update.HealthyDeadline)
	original, replacement := c.contender(h), c.contender(successor)
	reconcile := r.task.Disconnect.Reconcile
	if original.healthy != replacement.healthy {
		reconcile = ""
	}
	switch chooseOne(r.task.Disconnect.Reconcile, original, replacement, due.UnixNano() <= c.options.Now) {
	case keepOriginal:
		c.stop(successor, api.NewReason(api.ReasonOriginalKept, node.Name, reconcile))
	case keepReplacement:
		c.stop(h, api.NewReason(api.ReasonReplacementKept, node.Name, reconcile))
	default:
		c.wake(due)
		c.report(api.ReasonReconnected, api.InstanceName(c.job.Name, r.task.Name, h.Slot), node.Name)
	}
}

// contender is one of the two instances that compete for a slot after a reconnect.
type contender struct {
	healthy  bool // the instance is healthy and its node is connected
	draining bool // the instance's node is being drained
	// started is the start time of the instance's current run, in Unix milliseconds according to the node's clock. It
	// is 0 if the instance has not started.
	started int64
}

// choice identifies the instance to keep after a reconnect.
type choice uint8

const (
	keepBoth choice = iota // neither instance is healthy and the deadline has not passed
	keepOriginal
	keepReplacement
)

// chooseOne decides which instance to keep. A healthy instance is preferred over an unhealthy one. If neither is
// healthy, both are kept until the deadline. Ties are broken in favor of an instance whose node is not draining, then
// by the task's reconcile setting.
func chooseOne(reconcile string, original, replacement contender, late bool) choice {
	switch {
	case original.healthy != replacement.healthy:
		return keepIf(original.healthy)
	case !original.healthy && !late:
		return keepBoth
	case original.draining != replacement.draining:
		return keepIf(replacement.draining)
	}
	return preferred(reconcile, original, replacement)
}

// preferred breaks a tie using the task's reconcile setting. An instance that has not started is treated as having zero
// uptime. If both started at the same time, the original is kept.
func preferred(reconcile string, original, replacement contender) choice {
	switch reconcile {
	case api.ReconcileReplacement:
		return keepReplacement
	case api.ReconcileLongest:
		return keepIf(replacement.started == 0 || original.started != 0 && original.started <= replacement.started)
	}
	return keepOriginal
}

func keepIf(original bool) choice {
	if original {
		return keepOriginal
	}
	return keepReplacement
}

// placedForDisconnection reports whether a replacement was placed because the original instance's node was
// disconnected.
func placedForDisconnection(disconnection *api.Disconnection, placed int64) bool {
	return disconnection != nil && placed >= disconnection.Since.UnixNano() &&
		(disconnection.Until.IsZero() || placed <= disconnection.Until.UnixNano())
}

// contender extracts the instance properties needed by chooseOne.
func (c *reconciler) contender(row *api.AllocationRow) contender {
	return contender{healthy: row.Health == api.HealthHealthy && !row.Disconnected, draining: c.evicting(row) != nil,
		started: c.state.StartedAt(row.ID)}
}
