package server

import (
	"cmp"
	"slices"

	"cube/api"
)

// MetricsTarget is a server or node whose metrics can be scraped.
type MetricsTarget struct {
	Role       api.Role
	ID         string
	Name       string // unique among the targets with the same role
	Datacenter string // only set for nodes
}

// MetricsTargets lists the servers, and then the nodes. It includes targets that are down, so that Prometheus reports
// them. It omits nodes that were replaced when their machine was reinstalled. The list comes from this server's copy of
// the state, so it is also available without a leader.
func (s *Server) MetricsTargets() (out []MetricsTarget) {
	// Two targets with the same labels would write to the same series.
	add := func(t MetricsTarget, nameTaken bool) {
		if nameTaken {
			t.Name += "/" + t.ID
		}
		out = append(out, t)
	}
	taken := map[string]bool{}
	for _, peer := range s.node.Servers() {
		name := s.serverName(string(peer.ID))
		add(MetricsTarget{Role: api.RoleServer, ID: string(peer.ID), Name: name}, taken[name])
		taken[name] = true
	}
	var names []string
	byName := map[string][]*api.Node{}
	for n := range s.machine.Snapshot().Nodes() {
		if byName[n.Name] == nil {
			names = append(names, n.Name)
		}
		byName[n.Name] = append(byName[n.Name], n)
	}
	for _, name := range names {
		nodes := s.currentNodes(byName[name])
		// The oldest node keeps the name, so that a new node can't take over its series.
		slices.SortStableFunc(nodes, func(a, b *api.Node) int { return cmp.Compare(a.CreateIndex, b.CreateIndex) })
		for i, n := range nodes {
			add(MetricsTarget{Role: api.RoleClient, ID: n.ID, Name: name, Datacenter: n.Datacenter}, i > 0)
		}
	}
	return out
}

// FindServer returns the ID of the server with the given ID or name. It fails with api.CodeNotFound or
// api.CodeAmbiguous.
func (s *Server) FindServer(nameOrID string) (string, error) {
	var found []string
	for _, peer := range s.node.Servers() {
		switch id := string(peer.ID); nameOrID {
		case id:
			return id, nil
		case s.serverName(id):
			found = append(found, id)
		}
	}
	switch len(found) {
	case 0:
		return "", api.Errorf(api.CodeNotFound, "no server matches %.80q (name or ID): see 'cube server members'",
			nameOrID)
	case 1:
		return found[0], nil
	}
	return "", api.Errorf(api.CodeAmbiguous, "%d servers are named %q: use an ID", len(found), nameOrID)
}
