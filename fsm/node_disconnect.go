package fsm

import (
	"slices"
	"time"

	"cube/api"
)

// keptWhileDisconnected reports whether an allocation is kept while its node is disconnected. This is the case if its
// task has a disconnect block and the allocation is not stopping.
func (t *tables) keptWhileDisconnected(j *job, a *allocation) bool {
	v := j.version(uint64(a.version))
	if v == nil || a.desired != api.DesiredRun {
		return false
	}
	i := v.task(a.task)
	return i >= 0 && v.job.Tasks[i].Disconnect.Tolerated()
}

// updateDisconnection records the node's disconnect time if any of its allocations are being kept. If the node
// disconnects again before reporting its allocations, the original time is preserved.
func (s *state) updateDisconnection(id string, kept bool) {
	n, _ := s.nodes.get(id)
	if kept && n.node.Disconnected() {
		return // It is recorded already.
	}
	if !kept && n.node.Disconnection == nil {
		return // There is nothing to clear.
	}
	changed := *n.node
	changed.Disconnection = nil
	if kept {
		changed.Disconnection = &api.Disconnection{Since: s.disconnectedSince(n.node)}
	}
	n.node = &changed
	s.putNode(n)
}

// disconnectedSince returns when a disconnection that is recorded now has begun. Losing first the engine and then the
// node, or the other way around, is one disconnection.
func (s *state) disconnectedSince(n *api.Node) time.Time {
	if n.Disconnected() || n.EngineLost() {
		return n.Disconnection.Since
	}
	return s.time()
}

// reconnected records that a disconnected node has become ready again.
func (s *state) reconnected(n nodeRow) nodeRow {
	if n.node.Disconnected() {
		changed := *n.node
		changed.Disconnection = &api.Disconnection{Since: n.node.Disconnection.Since, Until: s.time()}
		n.node = &changed
	}
	return n
}

// resetReports clears the health status and sequence number of each allocation on a reconnected node, since the node
// will send fresh reports.
func (s *state) resetReports(node uint32) {
	for _, a := range s.liveAllocations(node) {
		reset := a
		reset.seq, reset.health = 0, api.HealthUnknown
		s.change(s.jobs.get(s.names[a.job]), a, reset)
	}
}

// evaluateKept evaluates the jobs that have allocations on a reconnected node. Some of these allocations may have been
// replaced in the meantime.
func (s *state) evaluateKept(n nodeRow) {
	var jobs []string
	for _, a := range s.liveAllocations(n.handle) {
		jobs = append(jobs, s.names[a.job])
	}
	slices.Sort(jobs)
	for _, name := range slices.Compact(jobs) {
		if j := s.jobs.get(name); !s.fullyStopped(j) {
			s.evaluate(j, api.CauseReconnect, n.id, nil)
		}
	}
}

// updateDisconnected maintains the list of disconnected nodes. In most clusters the list is empty, so isDisconnected
// costs almost nothing.
func (t *nodeTables) updateDisconnected(node uint32, away bool) {
	at, listed := slices.BinarySearch(t.disconnected, node)
	if listed == away {
		return
	}
	if away {
		t.disconnected = slices.Insert(slices.Clone(t.disconnected), at, node)
	} else {
		t.disconnected = slices.Delete(slices.Clone(t.disconnected), at, at+1)
	}
}

// isDisconnected reports whether the allocation's node is disconnected. If so, the allocation's row holds the last
// status reported by the node. A stranded allocation counts as disconnected too.
func (t *tables) isDisconnected(a *allocation) bool {
	if t.stranded(a) {
		return true
	}
	if len(t.nodes.disconnected) == 0 || !a.live() {
		return false
	}
	if _, away := slices.BinarySearch(t.nodes.disconnected, a.node); !away {
		return false
	}
	// A live allocation whose task tolerates no disconnect has just been recovered, so it is not disconnected.
	task := t.taskOf(a)
	return task == nil || task.Disconnect.Tolerated()
}

// disconnectionOf returns when an allocation's node disconnected and when the allocation will be lost. It returns nil
// if the node is connected.
func (t *tables) disconnectionOf(a *allocation) *api.DisconnectedInstance {
	if !t.isDisconnected(a) {
		return nil
	}
	n, _ := t.nodes.get(t.names[a.node])
	out := &api.DisconnectedInstance{Since: n.node.Disconnection.Since, LostAt: n.node.Disconnection.Since}
	if v := t.jobs.get(t.names[a.job]).version(uint64(a.version)); v != nil {
		if i := v.task(a.task); i >= 0 {
			out.LostAt = out.Since.Add(v.job.Tasks[i].Disconnect.LostAfter)
		}
	}
	return out
}
