package fsm

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestNodeDown(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2", "n3")
	for _, job := range []string{"b", "a", "c"} {
		c.register(testJob(job, api.JobService, 2))
		c.run(job, 2, "n1", "n2")
	}
	stopped := c.live("c")
	c.ok(&StopJob{Name: "c"})
	p := c.plan("c", api.EvalComplete)
	p.Jobs[0].Stops = []model.Stop{{Allocation: stopped[0]}, {Allocation: stopped[1]}}
	c.ok(&CommitPlan{Plan: p})

	c.ok(&NodesDown{Nodes: []string{"n1", "n9", "n1"}, Reason: "silent for 30 s"})
	s := c.m.Snapshot()
	equal(t, "status", s.Node("n1").Status, api.NodeDown)
	equal(t, "reason", s.Node("n1").StatusReason, "silent for 30 s")
	held, live, _ := s.NodeHeld("n1")
	equal(t, "held", held, api.Resources{})
	equal(t, "live", live, 0)
	equals(t, "one evaluation for each affected job, by name", c.runnable(), []string{"a", "b"})
	equal(t, "cause", s.Open("a").Cause, api.CauseNodeDown)
	equal(t, "node", s.Open("a").Node, "n1")
	for _, job := range []string{"a", "b", "c"} {
		rows := collect(s.JobAllRows(job))
		equal(t, "lost", rows[0].Phase, api.PhaseLost)
		equal(t, "not lost", rows[1].Phase, api.PhasePending)
	}
	index := c.index
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	equal(t, "down once", c.m.Snapshot().Node("n1").ModifyIndex, index)

	lost := collect(s.JobAllRows("a"))[0]
	c.report(lost.ID, api.PhaseRunning)
	equal(t, "a report revives nothing", c.phase(lost.ID), api.PhaseLost)
}
