package scheduler

import (
	"cmp"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// disconnected reports whether the instance should be treated as disconnected. An instance stays marked as disconnected
// until its node has reconnected and reported its status. Once the node is back up, the mark is ignored if the instance
// is outdated or being drained.
func (c *reconciler) disconnected(row *model.AllocationRow) bool {
	if !row.Disconnected {
		return false
	}
	if c.down(row) {
		return true
	}
	return row.Version == c.job.Version && c.evicting(row) == nil
}

// disconnectedSlot returns the state of a slot whose current instance is disconnected.
func (c *reconciler) disconnectedSlot(r *request, number uint32, in occupants) slot {
	h := in.holder
	s := slot{number: number, state: slotDisconnected, last: h, absent: h}
	switch {
	case in.successor != nil:
		s.state, s.last = c.holderState(in.successor), in.successor
	case in.outgoing() != nil: // The slot already has two instances, so a replacement has to wait.
		s.beside, s.next = in.outgoing(), slotStopping
	case r.task.Disconnect.Replace && !c.job.Type.EveryNode() && !c.job.RunsOnce(r.task):
		s = c.slotWithout(r, number, h, in.ended)
		s.absent = h
	}
	return s
}

// stopDisconnected stops a disconnected instance once it should no longer be kept. If both instances in a slot are
// disconnected, one of them is stopped.
func (c *reconciler) stopDisconnected(r *request, h, successor *model.AllocationRow) {
	node := c.view.nodes[h.NodeOrdinal]
	due := lostAt(node.Disconnection, r.task.Disconnect)
	switch {
	case h.Version != c.job.Version:
		c.stop(h, reason.Join(c.whyReplaced(), reason.NodeDisconnected.New(node.Name)))
	case c.evicting(h) != nil:
		c.stop(h, node.Drain.Reason(node.Name))
	case due.UnixNano() <= c.options.Now:
		c.stop(h, reason.LostAfter.New(node.Name, r.task.Disconnect.LostAfter))
	case successor == nil || !successor.Disconnected:
		c.wake(due)
	case c.down(h) && preferred(r.task.Disconnect.Reconcile, c.contender(h), c.contender(successor)) == keepReplacement:
		c.stop(h, reason.BothDisconnected.New())
	default:
		c.wake(due)
		c.stop(successor, reason.BothDisconnected.New())
	}
}

// lostAt returns the time at which instances on a disconnected node are considered lost.
func lostAt(disconnection *api.Disconnection, d api.Disconnect) time.Time {
	return disconnection.Since.Add(d.LostAfter)
}

// down reports whether the instance's node is down, or the instance was lost with the node's engine. Stopping such an
// instance immediately marks it as lost.
func (c *reconciler) down(row *model.AllocationRow) bool {
	if row.NodeOrdinal < 0 {
		return false
	}
	n := c.view.nodes[row.NodeOrdinal]
	if n.Status == api.NodeDown {
		return true
	}
	return row.Disconnected && n.EngineLost()
}

// describeDisconnected returns a reason listing the task's disconnected instances and how long they will be kept. It
// returns "" if there are none.
func (c *reconciler) describeDisconnected(t *api.Task, slots []slot) api.Reason {
	var nodes []*api.Node
	names := map[*api.Node][]string{} // never iterated
	for i := range slots {
		row := slots[i].absent
		if row == nil || !row.Disconnected || row.Desired == api.DesiredStop {
			continue
		}
		n := c.view.nodes[row.NodeOrdinal]
		if names[n] == nil {
			nodes = append(nodes, n)
		}
		names[n] = append(names[n], api.InstanceName(c.job.Name, t.Name, slots[i].number))
	}
	var out []api.Reason
	for _, n := range nodes {
		const maxNames = 3
		since := n.Disconnection.Since.UTC().Format(time.RFC3339)
		until := lostAt(n.Disconnection, t.Disconnect).UTC().Format(time.RFC3339)
		shown := names[n][:min(maxNames, len(names[n]))]
		out = append(out, reason.KeptDisconnected.New(n.Name, since, until, len(names[n]), shown))
	}
	return reason.Join(out...)
}

// reconnected reports whether successor was placed as a temporary replacement while instance h was disconnected. If so,
// one of the two instances is now redundant. It returns false if h is due to be replaced anyway.
func (c *reconciler) reconnected(r *request, h, successor *model.AllocationRow) bool {
	if h.NodeOrdinal < 0 || !r.task.Disconnect.Tolerated() {
		return false
	}
	if !placedForDisconnection(c.view.nodes[h.NodeOrdinal].Disconnection, successor.CreatedAt) {
		return false
	}
	if h.Version != c.job.Version || successor.Version != c.job.Version {
		return false
	}
	return c.evicting(h) == nil && c.moveOf(h.ID) == nil
}

// reconnect stops either the original instance or its replacement after the original reconnects. The decision is
// deferred until one of them is healthy or the deadline passes.
func (c *reconciler) reconnect(r *request, h, successor *model.AllocationRow) {
	node := c.view.nodes[h.NodeOrdinal]
	// Until may still be zero, because an instance can reconnect while its node's engine is still lost.
	due := cmp.Or(node.Disconnection.Until, time.Unix(0, c.options.Now)).Add(r.task.Update.HealthyDeadline)
	original, replacement := c.contender(h), c.contender(successor)
	reconcile := r.task.Disconnect.Reconcile
	if original.healthy != replacement.healthy {
		reconcile = "" // Health decides, so the reason must not name the reconcile setting.
	}
	switch chooseOne(r.task.Disconnect.Reconcile, original, replacement, due.UnixNano() <= c.options.Now) {
	case keepOriginal:
		c.stop(successor, reason.OriginalKept.New(node.Name, reconcile))
	case keepReplacement:
		c.stop(h, reason.ReplacementKept.New(node.Name, reconcile))
	default:
		c.wake(due)
		c.report(reason.Reconnected.New(api.InstanceName(c.job.Name, r.task.Name, h.Slot), node.Name))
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
		startedFirst := original.started != 0 && original.started <= replacement.started
		return keepIf(replacement.started == 0 || startedFirst)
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
	if disconnection == nil || placed < disconnection.Since.UnixNano() {
		return false
	}
	return disconnection.Until.IsZero() || placed <= disconnection.Until.UnixNano()
}

// contender extracts the instance properties needed by chooseOne.
func (c *reconciler) contender(row *model.AllocationRow) contender {
	return contender{healthy: row.Health == api.HealthHealthy && !row.Disconnected, draining: c.evicting(row) != nil,
		started: c.state.StartedAt(row.ID)}
}
