package scheduler

import (
	"time"

	"cube/api"
)

// reconnected reports whether a slot has two instances because the original was replaced during a disconnect, so that
// one of them must be stopped. It returns false if the original is due to be replaced anyway.
func (c *reconciler) reconnected(r *request, h, successor *api.AllocationRow) bool {
	return h.NodeOrdinal >= 0 &&
		placedForDisconnection(c.view.nodes[h.NodeOrdinal].Disconnection, successor.CreatedAt) &&
		r.task.Disconnect.Tolerated() &&
		h.Version == c.job.Version && successor.Version == c.job.Version && c.evicting(h) == nil &&
		c.moveOf(h.ID) == nil
}

// reconnect stops one of the two instances of a slot after the original has reconnected. It waits until one of them is
// healthy or the time limit is reached.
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
	// started is when the current run of the instance started, in Unix milliseconds by its node's clock. It is 0 if the
	// instance has not started.
	started int64
}

// choice identifies the instance to keep after a reconnect.
type choice uint8

const (
	keepBoth choice = iota // neither instance is healthy, and there is time left
	keepOriginal
	keepReplacement
)

// chooseOne decides which instance stays. A healthy instance wins over an unhealthy one. If neither is healthy, both
// stay until the deadline. If both are equally healthy, an instance on a draining node loses. If there is still a tie,
// the task's reconcile setting decides.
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

// preferred returns the instance that the task prefers if both are equally good. An instance that has not started has a
// run time of zero. If both started at the same time, the original stays.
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

// placedForDisconnection reports whether a successor was placed because the node of the original was disconnected.
func placedForDisconnection(disconnection *api.Disconnection, placed int64) bool {
	return disconnection != nil && placed >= disconnection.Since.UnixNano() &&
		(disconnection.Until.IsZero() || placed <= disconnection.Until.UnixNano())
}

// lostAt returns when the instances of a disconnected node are considered lost.
func lostAt(disconnection *api.Disconnection, d api.Disconnect) time.Time {
	return disconnection.Since.Add(d.LostAfter)
}

// contender returns the properties of an instance that chooseOne needs.
func (c *reconciler) contender(row *api.AllocationRow) contender {
	return contender{healthy: row.Health == api.HealthHealthy && !row.Disconnected, draining: c.evicting(row) != nil,
		started: c.state.StartedAt(row.ID)}
}
