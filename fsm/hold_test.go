package fsm

import (
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func TestNoPlanGoesAroundTheHold(t *testing.T) {
	c := boundCluster(t)
	id := c.live("db")[0]
	c.ok(&RaiseEpoch{})
	p := c.plan("db", api.EvalComplete)
	p.Jobs[0].Stops = []model.Stop{{Allocation: id}}
	c.ok(&CommitPlan{Plan: p})
	row, _ := c.m.Snapshot().Row(id)
	equal(t, "desired", row.Desired, api.DesiredRun)
	equal(t, "with data", c.tryPlacement("db", 0, "n1"), reason.ClusterHeld.New())
	c.register(testJob("web", api.JobService, 1))
	equal(t, "without data", c.tryPlacement("web", 0, "n1"), reason.ClusterHeld.New())
	c.ok(&RegisterNode{Node: testNode("n3"), Ready: true,
		Orphans: []Orphan{{ID: 1 << 20, Orphan: api.Orphan{Job: "web"}}}})
	equal(t, "if a node still runs it", c.tryPlacement("web", 0, "n1"), "")
}

func TestJobWaitsForItsOrphan(t *testing.T) {
	const id = 1 << 20
	register := func(node string) *RegisterNode {
		return &RegisterNode{Node: testNode(node), Ready: true,
			Orphans: []Orphan{{ID: id, Orphan: api.Orphan{Job: "renamed", Writes: []string{"data"}}}}}
	}
	ended := func(node string) Body {
		return &UpdateStatuses{Reports: []NodeReport{{node,
			[]model.AllocationStatus{{ID: id, Phase: api.PhaseComplete}}}}}
	}
	for name, end := range map[string]Body{
		"it ends":             ended("n3"),
		"it is gone":          &RegisterNode{Node: testNode("n3")},
		"its node is removed": &RemoveNode{Node: "n3"},
	} {
		c := boundCluster(t)
		c.ok(&RaiseEpoch{})
		c.ok(register("n3"))
		c.ok(&Resume{})
		equal(t, "an absent node", c.m.Snapshot().Node("n1").Status, api.NodeDown)
		equal(t, "must register", c.m.Snapshot().HasOrphansToStop("n3"), true)
		c.ok(register("n3"))
		equal(t, "must register again", c.m.Snapshot().HasOrphansToStop("n3"), false)
		c.ok(ended("n2"))
		c.ok(register("n4")) // It is too late to block a job.
		equal(t, "before", c.m.Snapshot().HoldOn("db"), reason.AwaitOrphan.New(testNode("n3").Name))
		c.ok(end)
		equal(t, name, c.m.Snapshot().HoldOn("db"), "")
	}
}
