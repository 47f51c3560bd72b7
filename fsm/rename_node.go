package fsm

import (
	"cmp"

	"cube/api"
)

// RenameNode changes the name under which a node was accepted. A node can't do that by itself.
type RenameNode struct{ Node, Name string }

func (b *RenameNode) apply(s *state, _ string) Result {
	row, ok := s.nodes.get(b.Node)
	if !ok {
		return refused(s.index, noNode(b.Node))
	}
	taken := false
	s.nodes.rows.Scan(func(other nodeRow) bool {
		taken = other.id != b.Node && other.node.Name == b.Name
		return !taken
	})
	if taken {
		return refused(s.index, api.Errorf(api.CodeConflict,
			"another node is named %s: choose another name, or remove that node first", b.Name))
	}
	if old := s.trust.member(b.Node); old != nil {
		m := *old
		m.Name = b.Name
		s.trust.setMember(&m)
		s.touch(WatchKey{Table: TableTrust})
	}
	node := *row.node
	setNodeName(&node, b.Name)
	row.node = &node
	s.putNode(row)
	s.noteCopies(node.ID)
	s.resourcesFreed() // a constraint may be waiting for this name
	return s.done()
}

// setNodeName names a node, and keeps the name in its agent's configuration if that differs.
func setNodeName(n *api.Node, name string) {
	n.AgentName = cmp.Or(n.AgentName, n.Name)
	n.Name = name
	if n.AgentName == name {
		n.AgentName = ""
	}
}
