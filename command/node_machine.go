package command

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

// machine is a node, a server, or both. The cluster knows them as separate members with different IDs.
type machine struct {
	*api.NodeView
	Server *api.RaftPeer `json:",omitempty"`
}

func (m machine) running() bool {
	nodeConnected := m.NodeView != nil && m.Connected
	serverAlive := m.Server != nil && m.Server.Alive
	return nodeConnected || serverAlive
}

func (m machine) named(name string) bool {
	if name == "" {
		return false
	}
	if m.NodeView != nil && m.Name == name {
		return true
	}
	if m.Server == nil {
		return false
	}
	return m.Server.Name == name || m.Server.Address == name
}

func (m machine) ids() (ids []string) {
	if m.NodeView != nil {
		ids = append(ids, m.ID)
	}
	if m.Server != nil {
		ids = append(ids, m.Server.ID)
	}
	return ids
}

func (m machine) describe() string {
	var roles []string
	if m.NodeView != nil {
		roles = append(roles, fmt.Sprintf("node %s (%s)", m.Name, cli.Format{}.ID(m.ID)))
	}
	if m.Server != nil {
		roles = append(roles, fmt.Sprintf("server %s (%s)", m.Server.Name, cli.Format{}.ID(m.Server.ID)))
	}
	return strings.Join(roles, " and ")
}

// listMachines returns all machines. It includes members that the cluster only knows by their key: servers that never
// became peers, and nodes that have been offline for a long time.
func listMachines(ctx context.Context, c api.Cluster, onlyServers bool) ([]machine, error) {
	trust, _, err := c.TrustStatus(ctx, api.Query{})
	if err != nil {
		return nil, err
	}
	servers, err := c.RaftPeers(ctx)
	if err != nil {
		return nil, err
	}
	nodes, _, err := c.ListNodes(ctx, api.Query{})
	if err != nil {
		return nil, err
	}
	for _, k := range trust.Offline {
		i := slices.IndexFunc(servers, func(p api.RaftPeer) bool { return p.ID == k.ID })
		switch {
		case i >= 0:
			// Use the name that the server was accepted with. Any node can forge a name in gossip, and a stopped server
			// is removed without confirmation.
			servers[i].Name = k.Name
		case k.Role == api.RoleServer:
			servers = append(servers, api.RaftPeer{ID: k.ID, Name: k.Name})
		case !slices.ContainsFunc(nodes, func(n *api.NodeView) bool { return n.ID == k.ID }):
			nodes = append(nodes, &api.NodeView{Node: api.Node{ID: k.ID, Name: k.Name, Status: api.NodeDown}})
		}
	}
	if onlyServers {
		return pairRoles(servers, nil, nil), nil
	}
	members, err := c.Members(ctx)
	return pairRoles(servers, nodes, members), err
}

// pairRoles puts each server together with the node on its machine.
func pairRoles(servers []api.RaftPeer, nodes []*api.NodeView, members []api.Member) (all []machine) {
	paired := map[*api.NodeView]bool{}
	for _, server := range servers {
		n := nodeOfServer(server, nodes, members)
		paired[n] = true
		all = append(all, machine{n, &server})
	}
	for _, n := range nodes {
		if !paired[n] {
			all = append(all, machine{NodeView: n})
		}
	}
	return all
}

// nodeOfServer returns the node on a server's machine. It returns nil if there is none, or if several could be it. The
// node must have the server's address, which no other machine can register. Gossip only chooses among those nodes,
// because any member can forge gossip.
//
// Gossip may not pair them: it forgets dead agents, and a machine can run two agents. In that case, the names must
// match. The server and the node must also both be up or both be down, because a replacement machine can have the same
// name and address.
func nodeOfServer(server api.RaftPeer, nodes []*api.NodeView, members []api.Member) *api.NodeView {
	host, _, _ := net.SplitHostPort(server.Address) // A server that never became a peer has no address.
	var found []*api.NodeView
	for _, n := range nodes {
		announces := func(m api.Member) bool {
			return m.Role == api.RoleServer && m.ID == server.ID && m.NodeID == n.ID
		}
		hasServerAddress := host != "" && n.Address == host
		// If only the server is dead, the node has since been restarted without it.
		outlivedServer := n.Connected && !server.Alive
		if hasServerAddress && !outlivedServer && slices.ContainsFunc(members, announces) {
			return n
		}
		if n.Name != server.Name || n.Connected != server.Alive {
			continue
		}
		// Any node can claim an external address, so that only counts together with the name.
		claimsServerAddress := host != "" && n.ExternalAddress() == host
		if n.Address == host || n.Address == "" || claimsServerAddress {
			found = append(found, n)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

// chooseMachine looks up a machine by ID, name or ID prefix. Among machines with the same name, it chooses the one that
// has stopped, unless force is set. It returns the zero value if no server is among the candidates, because the servers
// know best which node a name refers to.
func chooseMachine(all []machine, text string, force bool) (machine, error) {
	var found, prefixed []machine
	for _, m := range all {
		switch {
		case slices.Contains(m.ids(), text):
			return m, nil
		case m.named(text):
			found = append(found, m)
		case slices.ContainsFunc(m.ids(), func(id string) bool { return text != "" && strings.HasPrefix(id, text) }):
			prefixed = append(prefixed, m)
		}
	}
	// A node chooses its own name, so a name must not hide an ID in the form that commands print.
	const printedID = 8
	if len(found) > 0 && len(text) < printedID {
		prefixed = nil
	}
	found = append(found, prefixed...)
	stopped := slices.DeleteFunc(slices.Clone(found), machine.running)
	switch {
	case !slices.ContainsFunc(found, func(m machine) bool { return m.Server != nil }):
		return machine{}, nil
	case len(found) == 1:
		return found[0], nil
	case len(stopped) == 1 && len(prefixed) == 0 && !force:
		return stopped[0], nil
	}
	var choices []string
	for _, m := range found {
		choices = append(choices, m.ids()[0]+" for "+m.describe())
	}
	return machine{}, api.Errorf(api.CodeAmbiguous, "%q matches %d machines. Use an ID: %s", text, len(found),
		brief.List(choices, 10))
}
