package fsm

import (
	"time"

	"cube/api"
	"cube/internal/model"
)

// RegisterNode adds or updates a node. Ready means that the node has no leftover instances to clean up. SeenIndex is
// the node's modify index at the time the server computed Ready, or 0 for a new node. If the node has changed since
// then, its allocations may have been marked lost and now need to be cleaned up, so Ready is ignored.
type RegisterNode struct {
	Node      *api.Node
	Ready     bool
	SeenIndex uint64 `json:",omitempty"`
	// Running lists the instances whose programs run, if the node was down.
	Running []api.ID `json:",omitempty"`
	// Present lists the node's live and completed instances, if this is its first registration after a restore.
	Present []api.ID `json:",omitempty"`
	Orphans []Orphan `json:",omitempty"`
}

func (s *state) checkNewNode(n *api.Node) error {
	if n == nil || n.ID == "" {
		return api.Errorf(api.CodeInvalid, "node ID must not be empty")
	}
	if m := s.trust.member(n.ID); m != nil && m.Revoked {
		return api.Errorf(api.CodeForbidden, "node %.8s was removed from the cluster", m.ID)
	}
	if r := n.Resources; r.CPU < 0 || r.Memory < 0 || r.Disk < 0 {
		return api.Errorf(api.CodeInvalid, "resources for node %s must not be negative", n.ID)
	}
	if err := api.CheckDevices(n.Devices); err != nil {
		return api.Errorf(api.CodeInvalid, "failed to register node %s: %w", n.ID, err)
	}
	err := api.CheckVolumes(n.Volumes)
	if err == nil {
		err = n.Access.Check()
	}
	if err != nil {
		return api.Errorf(api.CodeInvalid, "failed to register node %s: %w", n.ID, err)
	}
	return nil
}

func (b *RegisterNode) apply(s *state, _ string) Result {
	if err := s.checkNewNode(b.Node); err != nil {
		return refused(s.index, err)
	}
	node := *b.Node
	if err := s.joinNetwork(&node); err != nil {
		return refused(s.index, err)
	}
	node.AgentName = ""
	if m := s.trust.member(node.ID); m != nil {
		setNodeName(&node, m.Name)
	}
	node.CreateIndex = s.index
	node.Status = ""
	node.StatusReason = ""
	node.StatusAt = time.Time{}
	node.Ineligible = false
	node.EligibilityAt = time.Time{}
	node.RebootedAt = time.Time{}
	node.EligibilityBy = ""
	node.EligibilityReason = ""
	node.Drain, node.Disconnection = nil, nil
	node.Restored = false
	node.EdgeRecords = nil
	s.recordEdgeAddresses(&node)
	node.MovingVolumes = s.volumes.locked(node.ID)
	s.setCopyStates(&node)
	status, event := api.NodeInitializing, model.Event{Type: model.EventRegistered, Node: node.ID}
	row, known := s.nodes.get(node.ID)
	old := row.node
	if known {
		node.CreateIndex = old.CreateIndex
		node.Ineligible = old.Ineligible
		node.EligibilityAt = old.EligibilityAt
		node.RebootedAt = old.RebootedAt
		node.Drain = old.Drain
		node.EdgeRecords = old.EdgeRecords
		node.EligibilityBy, node.EligibilityReason = old.EligibilityBy, old.EligibilityReason
		node.Status = old.Status
		node.StatusAt = old.StatusAt
		node.Disconnection = old.Disconnection
		s.endRebootDrain(&node, old)
		if staysReady(old, &node) {
			status = api.NodeReady
			event.Type, event.Detail = model.EventChanged, node.Changes(old)
		}
	} else {
		row.id, row.handle = node.ID, s.intern(node.ID)
		s.nodes.order = &nodeOrder{}
	}
	engineBack := node.EngineLost() && !node.EngineDown()
	// Lost instances may have kept running while the engine was down. The node must stop them before other instances
	// get their volumes.
	if engineBack {
		status = api.NodeInitializing
		node.Disconnection = &api.Disconnection{Since: node.Disconnection.Since, Until: s.time(), Engine: true}
	}
	changedMeanwhile := known && b.SeenIndex != 0 && b.SeenIndex != row.node.ModifyIndex
	if b.Ready && !changedMeanwhile {
		status = api.NodeReady
	}
	if node.Disconnected() { // the node must report its allocations before it can be ready
		status = api.NodeInitializing
		s.resetReports(row.handle)
		row, _ = s.nodes.get(node.ID)
	}
	if known {
		s.emitFaults(&node, row.node)
	}
	row.node = &node
	row.excess = excessOf(&row)
	s.syncDevices(&row)
	s.putNode(s.withStatus(row, status, ""))
	if !known {
		s.inheritLocks(&node)
	}
	s.refreshHostBindings(&node, !known)
	s.noteRejoin(&node, !known)
	s.noteReport(node.ID, known && old.Restored)
	s.noteRollbacks(&node, old)
	s.noteLeaseSupport(&node)
	s.noteOrphans(&node, b.Orphans)
	s.stopVanished(old, b.Present)
	s.recoverLost(old, b.Running)
	s.lockNewlyShared(&node)
	s.unlockLeftovers(node.ID)
	s.endLastResortsOn(old)
	if engineBack {
		s.evaluateKept(row)
	}
	if event.Type == model.EventRegistered || event.Detail != "" {
		s.emit(event)
	}
	if status == api.NodeReady && node.Status != status {
		s.emit(model.Event{Type: model.EventReady, Node: node.ID})
	}
	return s.done()
}

// staysReady reports whether a registration only reports a change, so that the node has no leftover instances to stop.
// A restart of the agent can leave such instances. So can a restore of the cluster, but that only matters if the node
// has volumes or shared directories: other nodes must wait until their writers have stopped.
func staysReady(old, n *api.Node) bool {
	hasData := len(n.Volumes)+len(n.SharedDirectories) > 0
	if old.Restored && hasData {
		return false
	}
	return old.Status == api.NodeReady && old.Incarnation == n.Incarnation
}

// NodeReady marks a node as ready after it has cleaned up its leftover instances. The command is rejected if the node
// has since re-registered with a different incarnation.
type NodeReady struct {
	Node        string
	Incarnation uint64
}

func (b *NodeReady) apply(s *state, _ string) Result {
	n, ok := s.nodes.get(b.Node)
	switch {
	case !ok:
		return refused(s.index, noNode(b.Node))
	case n.node.Incarnation != b.Incarnation:
		return refused(s.index, api.Errorf(api.CodeConflict,
			"node %s has re-registered (current incarnation is %d, got %d)",
			b.Node, n.node.Incarnation, b.Incarnation))
	case n.node.Status == api.NodeDown:
		return refused(s.index, api.Errorf(api.CodeConflict, "node %s is down and must register first", b.Node))
	case n.node.Status == api.NodeInitializing:
		ready := s.withStatus(n, api.NodeReady, "")
		s.putNode(s.reconnected(ready))
		s.unlockLeftovers(b.Node)
		s.emit(model.Event{Type: model.EventReady, Node: b.Node})
		if n.node.Disconnected() {
			s.evaluateKept(ready)
		}
	}
	return s.done()
}
