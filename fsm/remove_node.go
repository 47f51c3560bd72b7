package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
)

// RemoveNode deletes a node and its allocations, and revokes its key. See api.NodeRemoval for the meaning of Force.
type RemoveNode struct {
	Node  string
	Force bool `json:",omitempty"`
}

func (b *RemoveNode) apply(s *state, _ string) Result {
	n, ok := s.nodes.get(b.Node)
	if !ok {
		return refused(s.index, noNode(b.Node))
	}
	if err := s.checkUnneeded(n); err != nil && !b.Force {
		return refused(s.index, err)
	}
	s.nodesDown(&NodesDown{Nodes: []string{n.id}, Reason: reason.NodeRemoved.New()})
	n, _ = s.nodes.get(n.id)
	for _, a := range s.liveAllocations(n.handle) {
		s.markLost(s.jobs.get(s.names[a.job]), a, reason.NodeDown.New(n.node.Name, n.node.StatusReason))
	}
	var jobs []string
	for _, a := range s.allocationsOn(n.handle) {
		jobs = append(jobs, s.names[a.job])
		s.noteRemovedTry(&a)
		s.deleteAllocation(a)
	}
	slices.Sort(jobs)
	for _, name := range slices.Compact(jobs) {
		if j := s.jobs.get(name); !s.fullyStopped(j) {
			s.evaluate(j, api.CauseNodeDown, n.id, nil)
		}
	}
	for _, bound := range s.HostBindingsOn(n.id) {
		s.endHostBinding(bound)
	}
	s.deleteNode(n)
	return s.revokeMember(&RevokeMember{ID: n.id})
}

// checkUnneeded returns an error if removing the node is unsafe. This is the case if the node may still be running
// instances, or has a failed instance that would be restarted elsewhere.
func (t *tables) checkUnneeded(n nodeRow) error {
	for _, a := range t.allocationsOn(n.handle) {
		j := t.jobs.get(t.names[a.job])
		switch {
		case a.live() && n.node.Status != api.NodeDown:
			return api.Errorf(api.CodeConflict, "%s is still running on node %s. Drain the node first, or use -force to remove the node immediately", api.InstanceName(j.name, t.names[a.task], a.slot), n.node.Name)
		case a.live():
			return api.Errorf(api.CodeConflict, "%s may still be running on the disconnected node. If you are sure that the machine is off, use -force", api.InstanceName(j.name, t.names[a.task], a.slot))
		case !j.current().Stopped && !j.runsOnce(&a) && t.latestFailure(j, &a):
			return api.Errorf(api.CodeConflict, "%s failed on this node and would be restarted on another node. Stop the job first, or use -force", api.InstanceName(j.name, t.names[a.task], a.slot))
		}
	}
	return nil
}

// allocationsOn returns all allocations on the node, including terminal ones.
func (t *tables) allocationsOn(node uint32) []allocation {
	var all []allocation
	t.eachOfNode(node, func(a allocation) bool {
		all = append(all, a)
		return true
	})
	return all
}
