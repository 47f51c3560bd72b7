package fsm

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestLastResortSurvivesSnapshot(t *testing.T) {
	c := newCluster(t)
	n := testNode("n1")
	n.Tunnel = api.NodeTunnel{PublicKey: "key", Port: 1}
	c.ok(&RegisterNode{Node: n, Ready: true})
	c.register(testJob("db", api.JobService, 1))
	id := c.run("db", 1, "n1")[0]
	c.report(id, api.PhaseRunning, func(s *model.AllocationStatus) { s.Health = api.HealthHealthy })
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	equal(t, "last resort", restored(t, c.m.Snapshot()).Snapshot().IsLastResort(id), true)
}
