package fsm

import (
	"maps"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// EnginesLost ends the grace period of nodes whose container engine is down. Until the engine is back, the instances
// that don't answer are treated like those of a node that is down. Nodes that have recovered meanwhile are skipped.
type EnginesLost struct{ Nodes []string }

func (b *EnginesLost) apply(s *state, _ string) Result {
	for _, id := range b.Nodes {
		n, ok := s.nodes.get(id)
		if !ok || n.node.Status == api.NodeDown {
			continue
		}
		if !n.node.EngineDown() || n.node.EngineLost() {
			continue
		}
		changed := *n.node
		changed.Disconnection = &api.Disconnection{Since: s.disconnectedSince(n.node), Engine: true}
		n.node = &changed
		s.putNode(n)
		for _, a := range s.liveAllocations(n.handle) {
			if s.stranded(&a) {
				s.replaceStranded(s.jobs.get(s.names[a.job]), a)
			}
		}
	}
	return s.done()
}

// unknown is model.AllocationRow.Unknown.
func (a *allocation) unknown() bool {
	return a.failure == model.FailureEngine && a.phase == api.PhaseRunning
}

// silent reports whether the allocation's engine is down, and its instance doesn't answer or is not running.
func (a *allocation) silent() bool {
	if a.failure != model.FailureEngine || !a.live() {
		return false
	}
	return a.phase != api.PhaseRunning || a.health == api.HealthUnhealthy
}

// stranded reports whether the allocation is silent, and its node's grace period is over. The exception is an
// allocation that has run with a local volume. Nothing could replace it, so it waits for the engine until it is told to
// stop.
func (t *tables) stranded(a *allocation) bool {
	if !a.silent() {
		return false
	}
	n, _ := t.nodes.get(t.names[a.node])
	if !n.node.EngineLost() {
		return false
	}
	waitsForEngine := a.wanted() && a.started != 0 && t.hasLocalVolume(a)
	return !waitsForEngine
}

// hasLocalVolume reports whether the allocation's slot is bound to data that only its node has.
func (t *tables) hasLocalVolume(a *allocation) bool {
	task := t.taskOf(a)
	if task == nil {
		return false
	}
	j := t.jobs.get(t.names[a.job]).version(uint64(a.version)).job
	if len(t.HostBindings(j, task, a.slot)) > 0 {
		return true
	}
	return slices.ContainsFunc(j.BoundVolumes(task), func(volume string) bool {
		b, ok := t.volumes.bindingOfSlot(j, task.Name, a.slot, volume)
		return ok && b.NodeID == t.names[a.node]
	})
}

// replaceStranded marks an allocation as lost unless its task tolerates a disconnect, and evaluates its job.
func (s *state) replaceStranded(j *job, a allocation) {
	n, _ := s.nodes.get(s.names[a.node])
	if !s.keptWhileDisconnected(j, &a) {
		s.markLost(j, a, whyLost(n.node))
	}
	if !s.fullyStopped(j) {
		s.evaluate(j, api.CauseNodeDown, n.id, nil)
	}
}

// updateStranded handles an instance that stops answering, or answers again, after its node's grace period.
func (s *state) updateStranded(j *job, old, a *allocation) {
	was, is := s.stranded(old), s.stranded(a)
	switch {
	case is && !was:
		stored, _ := s.allocations.get(a.id)
		// Mark the node as changed, so that a registration that hasn't seen this loss doesn't make it ready.
		n, _ := s.nodes.get(s.names[a.node])
		s.putNode(s.withStatus(n, n.node.Status, n.node.StatusReason))
		s.replaceStranded(j, stored)
	case was && !is:
		s.evaluate(j, api.CauseReconnect, s.names[a.node], nil)
	}
}

// whyLost returns why the servers give up on the node's instances.
func whyLost(n *api.Node) api.Reason {
	if n.EngineLost() {
		for _, name := range slices.Sorted(maps.Keys(n.Drivers)) {
			if n.Drivers[name].Fault == api.FaultDisk {
				return reason.DiskStalled.New()
			}
		}
		return reason.EngineLost.New(n.Name)
	}
	return reason.NodeDown.New(n.Name, n.StatusReason)
}

// emitFaults emits an event if the node has become unhealthy.
func (s *state) emitFaults(n, old *api.Node) {
	for _, name := range slices.Sorted(maps.Keys(n.Drivers)) {
		if d := n.Drivers[name]; d.Fault != "" && !old.Unhealthy() {
			s.emit(model.Event{Type: model.EventFault, Node: n.ID,
				Detail: reason.DriverUnhealthy.New(name, d.Reason)})
			return
		}
	}
}
