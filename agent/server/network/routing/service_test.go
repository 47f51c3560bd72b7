package routing

import (
	"slices"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

func databaseNode() *api.Node {
	n := testNode(0)
	n.Tunnel = api.NodeTunnel{PublicKey: "key", Port: 1}
	n.Volumes = []api.NodeVolume{{Name: "data", Path: "/data", CopyRecord: api.CopyRecord{ID: "copy"}}}
	return n
}

// startDatabase runs one instance with a volume on n, and follows it from another node.
func startDatabase(t *testing.T, n *api.Node, p api.Port) (*server, *client, []api.ID) {
	s := newServer(t, 2)
	s.apply(&fsm.RegisterNode{Node: n, Ready: true})
	db := task("web", 1, p)
	db.Volumes = []api.VolumeRequest{{Name: "data", Source: "data", Destination: "/data",
		Access: api.AccessSingleWriter}}
	s.submit("web", db)
	ids := s.start(0, 1, 1)
	c := s.follow(1, "web")
	c.wantStates(model.EndpointHealthy)
	return s, c, ids
}

func (c *client) wantStates(want ...model.EndpointState) {
	c.s.Helper()
	got := c.service().Endpoints
	if !slices.EqualFunc(got, want, func(e model.Endpoint, s model.EndpointState) bool { return e.State == s }) {
		c.s.Fatalf("endpoints are %+v, want the states %v", got, want)
	}
}

func nodeDown() fsm.Body { return &fsm.NodesDown{Nodes: []string{"n0"}} }

func TestLostInstanceIsListedUntilItIsGivenUp(t *testing.T) {
	for name, commands := range map[string][]fsm.Body{
		"job stopped":     {&fsm.StopJob{Name: "web"}},
		"volume released": {&fsm.ReleaseVolume{Node: "n0", Volume: "data"}},
		"volume restored": {&fsm.RestoreVolume{Volume: api.NodeVolume{Name: "data"}, From: "n0", To: "n1",
			Backup: api.VolumeRestore{Off: true}}},
		"node removed":         {&fsm.RemoveNode{Node: "n0"}},
		"cluster restored":     {&fsm.RaiseEpoch{}},
		"node back without it": {&fsm.RegisterNode{Node: databaseNode()}, nodeDown()},
	} {
		t.Run(name, func(t *testing.T) {
			s, c, _ := startDatabase(t, databaseNode(), port("db", 5432))
			s.apply(nodeDown())
			c.wantStates(model.EndpointLostWriter)
			for _, command := range commands {
				s.apply(command)
				c.wantStates()
			}
		})
	}
}

func TestRecoveryLeavesNoGap(t *testing.T) {
	s, c, ids := startDatabase(t, databaseNode(), port("db", 5432))
	s.apply(nodeDown())
	s.apply(&fsm.RegisterNode{Node: databaseNode(), Running: ids})
	c.wantStates(model.EndpointLostWriter)
	s.report(api.HealthHealthy, ids...)
	c.wantStates(model.EndpointHealthy)
}

func TestReplacementEndsLastResort(t *testing.T) {
	s := newServer(t, 2)
	n := databaseNode()
	n.ID = "n1"
	s.apply(&fsm.RegisterNode{Node: n, Ready: true})
	s.submit("web", task("web", 2, port("http", 80)))
	s.start(1, 2, 2)
	s.apply(&fsm.NodesDown{Nodes: []string{"n1"}})
	c := s.follow(0, "web")
	c.wantStates(model.EndpointLost)
	s.start(1, 2, 1)
	c.wantStates(model.EndpointHealthy)
}

func TestSomeLostInstancesAreNoLastResort(t *testing.T) {
	noTunnel := databaseNode()
	noTunnel.Tunnel = api.NodeTunnel{}
	for name, tt := range map[string]struct {
		node   *api.Node
		port   api.Port
		health api.HealthStatus
	}{
		"unhealthy":  {databaseNode(), port("db", 5432), api.HealthUnhealthy},
		"no tunnel":  {noTunnel, port("db", 5432), api.HealthHealthy},
		"fails over": {databaseNode(), api.Port{Label: "db", To: 5432, OnUnhealthy: api.PortClose}, api.HealthHealthy},
	} {
		t.Run(name, func(t *testing.T) {
			s, c, ids := startDatabase(t, tt.node, tt.port)
			s.report(tt.health, ids...)
			s.apply(nodeDown())
			c.wantStates()
		})
	}
}

func TestOnlyPortsWithoutRulesAreUnprotected(t *testing.T) {
	remote := map[string]string{api.AttributeTunnel: string(api.TunnelRemoteEngine)}
	noRules := map[string]string{api.AttributeUnprotected: "true"}
	for name, tt := range map[string]struct {
		tunnel     api.NodeTunnel
		attributes map[string]string
		want       bool
	}{
		"tunnel":        {tunnel: databaseNode().Tunnel, attributes: noRules},
		"dev":           {attributes: map[string]string{api.AttributeTunnel: string(api.TunnelDev)}},
		"no root":       {attributes: noRules, want: true},
		"remote engine": {attributes: remote, want: true},
	} {
		n := databaseNode()
		n.Tunnel = tt.tunnel
		n.Attributes = tt.attributes
		_, c, _ := startDatabase(t, n, port("db", 5432))
		if got := c.service().Endpoints[0].Unprotected; got != tt.want {
			t.Errorf("%s: Unprotected is %t, want %t", name, got, tt.want)
		}
	}
}
