package fsm

import (
	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// NodesDown marks nodes as down. Their allocations are lost, unless their tasks tolerate a disconnect.
type NodesDown struct {
	Nodes  []string
	Reason api.Reason
}

func (b *NodesDown) apply(s *state, _ string) Result { return s.nodesDown(b) }

// nodesDown marks the nodes as down, terminates their allocations and evaluates the affected jobs. Doing this in a
// single log entry ensures that readers never see running allocations on a down node. Nodes that are unknown or already
// down are skipped.
func (s *state) nodesDown(b *NodesDown) Result {
	affected := map[string]string{} // maps each affected job to the first down node it was running on
	for _, id := range b.Nodes {
		n, ok := s.nodes.get(id)
		if !ok || n.node.Status == api.NodeDown {
			continue
		}
		s.putNode(s.withStatus(n, api.NodeDown, b.Reason))
		s.emit(model.Event{Type: model.EventDown, Node: id, Detail: b.Reason})
		why := reason.NodeDown.New(n.node.Name, b.Reason)
		kept := false
		for _, a := range s.liveAllocations(n.handle) {
			j := s.jobs.get(s.names[a.job])
			if affected[j.name] == "" {
				affected[j.name] = id
			}
			if s.keptWhileDisconnected(j, &a) {
				kept = true
			} else {
				s.markLost(j, a, why)
			}
		}
		s.updateDisconnection(id, kept)
		if len(s.OrphansOn(id)) > 0 {
			// Wake the jobs that wait for these orphans. Their reason changes now that the node is down; see waitFor.
			s.resourcesFreed()
		}
	}
	s.jobs.rows.Scan(func(j *job) bool {
		// Visit the jobs in name order, because map iteration order would differ between servers.
		if node := affected[j.name]; node != "" && !s.fullyStopped(j) {
			s.evaluate(j, api.CauseNodeDown, node, nil)
		}
		return true
	})
	return s.done()
}

// markLost marks an allocation on a down node as lost.
func (s *state) markLost(j *job, old allocation, why api.Reason) {
	lost := old
	lost.phase = api.PhaseLost
	lost.lastResort = s.mayBeLastResort(&old)
	text := s.messages(old.id)
	text.message = reason.Limit(why, api.MaxStatusMessage)
	s.setMessages(text)
	s.emit(s.eventOf(model.EventLost, &lost, why))
	s.change(j, old, lost)
}
