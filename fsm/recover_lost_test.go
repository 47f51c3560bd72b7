package fsm

import (
	"testing"

	"cube/api"
)

// reconnectWith registers n1 again, with one instance still running.
func (c *cluster) reconnectWith(id api.ID, edit func(*api.Node)) api.Phase {
	n := *c.m.Snapshot().Node("n1")
	if edit != nil {
		edit(&n)
	}
	c.ok(&RegisterNode{Node: &n, Running: []api.ID{id, id}})
	return c.phase(id)
}

func recoverStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("db", api.JobService, 1))
	id := c.run("db", 1, "n1")[0]
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.reconnectWith(id, nil)
	return c
}

func TestLostDatabaseIsRecovered(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile func(*cluster)
		node      func(*api.Node)
		want      api.Phase
	}{
		"nothing has changed": {want: api.PhaseRunning},
		"the job was stopped": {func(c *cluster) { c.ok(&StopJob{Name: "db"}) }, nil, api.PhaseLost},
		"the volume was released": {func(c *cluster) { c.applyAcceptingLoss(&ReleaseVolume{Node: "n1", Volume: "data"}) }, nil,
			api.PhaseLost},
		"the cluster was restored": {func(c *cluster) { c.ok(&RaiseEpoch{}) }, nil, api.PhaseRunning},
		"the node was told before": {func(c *cluster) { c.volumeNodes("n1") }, nil, api.PhaseLost},
		"the volume is gone":       {nil, func(n *api.Node) { n.Volumes = nil }, api.PhaseLost},
		"the node has shrunk":      {nil, func(n *api.Node) { n.Resources = api.Resources{} }, api.PhaseLost},
	} {
		t.Run(name, func(t *testing.T) {
			c := boundCluster(t)
			id := c.live("db")[0]
			c.report(id, api.PhaseRunning)
			c.ok(&NodesDown{Nodes: []string{"n1"}})
			if tt.meanwhile != nil {
				tt.meanwhile(c)
			}
			equal(t, "phase", c.reconnectWith(id, tt.node), tt.want)
		})
	}
}

func TestReplacedInstanceStaysLost(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 1))
	p := c.plan("web", api.EvalComplete)
	c.put(p, 0, "n1", 20000)
	c.ok(&CommitPlan{Plan: p})
	id := c.live("web")[0]
	c.report(id, api.PhaseRunning)

	c.ok(&NodesDown{Nodes: []string{"n1"}})
	equal(t, "without a replacement", c.reconnectWith(id, nil), api.PhaseRunning)
	equal(t, "its port is held", c.m.Snapshot().PortHeld(0, 20000), true)

	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.run("web", 1, "n2")
	equal(t, "with one", c.reconnectWith(id, nil), api.PhaseLost)
}
