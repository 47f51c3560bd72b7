package scheduler

import (
	"time"

	"cube/api"
)

// disconnected reports whether the instance should be treated as disconnected. An instance stays marked as disconnected
// until its node has reconnected and reported its status. Once the node is back up, the mark is ignored if the instance
// is outdated or being drained.
func (c *reconciler) disconnected(row *api.AllocationRow) bool {
	return row.Disconnected && (c.down(row) || row.Version == c.job.Version && c.evicting(row) == nil)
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
	case r.task.Disconnect.Replace && !c.job.Type.EveryNode():
		s = c.slotWithout(r, number, h, in.ended)
		s.absent = h
	}
	return s
}

// stopDisconnected stops a disconnected instance once it should no longer be kept. If both instances in a slot are
// disconnected, one of them is stopped.
func (c *reconciler) stopDisconnected(r *request, h, successor *api.AllocationRow) {
	node := c.view.nodes[h.NodeOrdinal]
	due := lostAt(node.Disconnection, r.task.Disconnect)
	switch {
	case h.Version != c.job.Version:
		c.stop(h, api.JoinReasons(c.whyReplaced(), api.NewReason(api.ReasonNodeDisconnected, node.Name)))
	case c.evicting(h) != nil:
		c.stop(h, node.Drain.Reason(node.Name))
	case due.UnixNano() <= c.options.Now:
		c.stop(h, api.NewReason(api.ReasonLostAfter, node.Name, r.task.Disconnect.LostAfter))
	case successor == nil || !successor.Disconnected:
		c.wake(due)
	case c.down(h) && preferred(r.task.Disconnect.Reconcile, c.contender(h), c.contender(successor)) == keepReplacement:
		c.stop(h, api.NewReason(api.ReasonBothDisconnected))
	default:
		c.wake(due)
		c.stop(successor, api.NewReason(api.ReasonBothDisconnected))
	}
}

// lostAt returns the time at which instances on a disconnected node are considered lost.
func lostAt(disconnection *api.Disconnection, d api.Disconnect) time.Time {
	return disconnection.Since.Add(d.LostAfter)
}

// down reports whether the instance's node is down. Stopping an instance on a down node immediately marks the instance
// as lost.
func (c *reconciler) down(row *api.AllocationRow) bool {
	return row.NodeOrdinal >= 0 && c.view.nodes[row.NodeOrdinal].Status == api.NodeDown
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
		out = append(out, listReason(api.ReasonKeptDisconnected, 3, names[n], n.Name,
			n.Disconnection.Since.UTC().Format(time.RFC3339),
			lostAt(n.Disconnection, t.Disconnect).UTC().Format(time.RFC3339)))
	}
	return api.JoinReasons(out...)
}
