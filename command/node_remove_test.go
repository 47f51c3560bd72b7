package command

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestChooseMachine(t *testing.T) {
	node := func(id, name, address string, connected bool) *api.NodeView {
		return &api.NodeView{Node: api.Node{ID: id, Name: name, Address: address}, Connected: connected}
	}
	all := pairRoles([]api.RaftPeer{
		{ID: "a1000000aa", Name: "s1", Address: "10.0.0.1:5556", Alive: true},
		{ID: "b200", Name: "s2", Address: "10.0.0.2:5556", Alive: true},
		{ID: "b300", Name: "s2", Address: "10.0.0.2:5556"},
		{ID: "d400", Name: "a1"},
		{ID: "d500", Name: "demoted", Address: "10.0.0.5:5556"},
	}, []*api.NodeView{
		node("e1", "renamed", "10.0.0.1", true), node("e2", "s2", "10.0.0.2", true),
		node("e3", "s2", "10.0.0.2", false), node("e5", "demoted", "10.0.0.5", true),
		node("e6", "s1", "10.0.0.6", true), node("e7", "a1000000", "10.0.0.7", false), node("e8", "n8", "", true),
	}, []api.Member{
		{ID: "a1000000aa", Role: api.RoleServer, NodeID: "e1"}, {ID: "d500", Role: api.RoleServer, NodeID: "e5"},
		// A compromised node has forged these.
		{ID: "b200", Role: api.RoleServer, NodeID: "e6"}, {ID: "b300", Role: api.RoleServer, NodeID: "e7"},
	})
	for typed, want := range map[string]string{
		"renamed":   "e1 a1000000aa",
		"s2":        "e3 b300", // not its replacement
		"-force s2": "ambiguous",
		"b2":        "e2 b200",
		"b":         "ambiguous",
		"a1":        "d400", // a name comes before a short prefix
		"demoted":   "d500",
		"s1":        "ambiguous", // a node has taken a server's name
		"a1000000":  "ambiguous", // or its ID
		"e6":        "e6",
		"n8":        "",
		"":          "",
	} {
		text, force := strings.CutPrefix(typed, "-force ")
		m, err := chooseMachine(all, text, force)
		got := strings.Join(m.ids(), " ")
		if api.CodeOf(err) == api.CodeAmbiguous {
			got = "ambiguous"
		}
		if got != want {
			t.Errorf("%q: got %q, %v, want %q", typed, got, err, want)
		}
	}
}

func (u user) hasMachines(servers, nodes int) {
	u.t.Helper()
	u.types(0, "operator", "raft", "list-peers", "-t", "{{len .}}")
	u.cube(0, "node", "status", "-t", "{{len .}}")
	u.cube(0, "operator", "trust", "status", "-t", "{{.Servers}} {{.Clients}}")
	if got, want := u.stdout.String(), fmt.Sprintf("%d\n%d\n%[1]d %[2]d\n", servers, nodes); got != want {
		u.t.Fatalf("peers, nodes and their keys: got %q, want %q", got, want)
	}
}

func TestRemoveMachinesWithBothRoles(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.NewBoth(t, 4, 0)
		c.NodesReady(4, time.Minute)
		leader := c.Leader()
		rest := slices.DeleteFunc(slices.Clone(c.Servers), func(a *cubetest.Agent) bool { return a == leader })
		at := func(cluster api.Cluster) user { return user{newTerminal(t, cluster), c} }
		u := at(rest[0].API())
		u.runs(0, fakeTask("logger", `type = "system"`))
		u.comesToShow("4 of 4 voters healthy", "cluster", "status")

		u.types(1, "node", "remove", "-force", rest[1].Name)
		u.complains("is still running", "Use -yes")
		u.types(1, "node", "remove", "-yes", rest[1].Name)
		u.complains("Drain the node first")
		operator := at(c.WithRole(api.RoleOperator, ""))
		operator.types(1, "node", "remove", "-yes", "-force", rest[1].Name)
		operator.complains(`needs the "operator" capability`, "use -only client")
		u.hasMachines(4, 4)

		// The leader removes itself, and still answers.
		self := at(leader.API())
		self.types(0, "node", "remove", "-yes", "-force", leader.Name)
		self.shows("Removed node "+leader.Name, "and server "+leader.Name, "trust rotate")
		u.hasMachines(3, 3)
		u.comesToShow("server.remove", "audit")
		u.comesToShow("node.remove", "audit")
		u.idles(time.Minute)
		if _, err := leader.API().Health(t.Context()); api.CodeOf(err) != api.CodeUnavailable {
			t.Errorf("the removed agent has not shut down: %v", err)
		}

		rest[2].Crash()
		u.idles(time.Minute)
		u.types(1, "node", "remove", "-yes", "-force", rest[1].Name)
		u.complains("not a majority")
		u.hasMachines(3, 3)
		u.types(0, "node", "remove", "-force", rest[2].Name)
		u.hasMachines(2, 2)

		u.types(0, "node", "remove", "-yes", "-only", "server", rest[1].Name)
		u.shows("restart it now with -client")
		u.hasMachines(1, 2)
		u.types(1, "node", "remove", "-yes", "-force", rest[0].Name)
		u.complains("the only voter")
		u.hasMachines(1, 2)
		u.types(0, "node", "remove", "-force", "-only", "client", rest[0].Name)
		u.hasMachines(1, 1)
	})
}

func TestRemovingAServerGuardsItsData(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.NewBoth(t, 3, 0)
		c.NodesReady(3, time.Minute)
		u := user{newTerminal(t, c.Up()), c}
		u.types(0, "volume", "create", "-node", "b3", "data")
		u.runs(0, fakeTask("db", `volume "data" { destination = "/data" }`))
		c.Servers[2].Crash()
		u.idles(time.Minute)

		u.types(1, "node", "remove", "-yes", "-force", "b3")
		u.complains("-accept-loss data")
		u.hasMachines(3, 3)
		u.types(0, "node", "remove", "-force", "-accept-loss", "data", "b3")
		u.hasMachines(2, 2)
	})
}
