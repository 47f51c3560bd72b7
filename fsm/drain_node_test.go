package fsm

import (
	"testing"
	"time"

	"cube/api"
)

func TestDrainStages(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 2))
	c.register(testJob("log", api.JobSystem, 1))
	web, log := c.run("web", 2, "n1"), c.run("log", 1, "n1")
	drain := func() *api.Drain { return c.m.Snapshot().Node("n1").Drain }
	due := func(in time.Duration) bool {
		s := c.m.Snapshot()
		return s.DrainDue(s.Node("n1"), s.Now()+int64(in))
	}
	c.refused(api.CodeNotFound, &DrainNode{Node: "n9", Begin: &api.DrainRequest{}})
	c.refused(api.CodeInvalid, &DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: -time.Second}})
	c.refused(api.CodeConflict, &DrainNode{Node: "n1", Cancel: &api.CancelDrainRequest{}})

	c.ok(&DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Minute, Message: "kernel"}})
	equal(t, "the stage", drain().Stage, api.DrainMoving)
	equal(t, "instances", drain().Instances, 3)
	equal(t, "the node takes nothing new", c.m.Snapshot().Node("n1").Ready(), false)
	equal(t, "cause of web's evaluation", c.m.Snapshot().Open("web").Cause, api.CauseDrain)
	c.refused(api.CodeConflict, &SetEligibility{Node: "n1"})
	equal(t, "nothing is due", due(0), false)
	equal(t, "but the deadline will be", due(time.Minute), true)

	c.report(web[0], api.PhaseFailed)
	equal(t, "one is left that is no system job's", due(0), false)
	c.report(web[1], api.PhaseFailed)
	equal(t, "now the system jobs go", due(0), true)
	c.ok(&DrainNode{Node: "n1"})
	equal(t, "the stage", drain().Stage, api.DrainSystem)
	equal(t, "cause of log's evaluation", c.m.Snapshot().Open("log").Cause, api.CauseDrain)
	c.wait(time.Minute)
	c.ok(&DrainNode{Node: "n1"})
	equal(t, "the stage past the deadline", drain().Stage, api.DrainForced)
	c.report(log[0], api.PhaseComplete)
	c.ok(&DrainNode{Node: "n1"})
	equal(t, "the stage when all is gone", drain().Stage, api.DrainComplete)
	equal(t, "the node still takes nothing", c.m.Snapshot().Node("n1").Ready(), false)
	c.refused(api.CodeConflict, &DrainNode{Node: "n1", Cancel: &api.CancelDrainRequest{}})
	c.ok(&RegisterNode{Node: testNode("n1"), Ready: true})
	equal(t, "stage after the node reconnected", drain().Stage, api.DrainComplete)
	c.ok(&SetEligibility{Node: "n1"})
	equal(t, "the drain of a node in use", drain(), nil)

	c.ok(&DrainNode{Node: "n2", Begin: &api.DrainRequest{}})
	equal(t, "an empty node", c.m.Snapshot().Node("n2").Drain.Stage, api.DrainComplete)
	c.ok(&NodesDown{Nodes: []string{"n1"}, Reason: "silent"})
	c.refused(api.CodeConflict, &DrainNode{Node: "n1", Begin: &api.DrainRequest{}})
}

func TestChangeAndCancelDrain(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	web := c.run("web", 2, "n1")
	node := func() *api.Node { return c.m.Snapshot().Node("n1") }
	c.ok(&DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Minute}})
	began := node().Drain.StartedAt
	c.report(web[0], api.PhaseFailed)
	c.wait(10 * time.Second)
	c.ok(&DrainNode{Node: "n1", Begin: &api.DrainRequest{Deadline: time.Hour, Message: "more time"}})
	d := node().Drain
	equal(t, "it began", d.StartedAt, began)
	equal(t, "of so many", d.Instances, 2)
	equal(t, "it has time", d.Deadline.Sub(began) > time.Hour, true)
	equal(t, "why", d.Message, "more time")
	c.ok(&DrainNode{Node: "n1", Cancel: &api.CancelDrainRequest{KeepIneligible: true}})
	equal(t, "cancelled, it still takes nothing", node().Drain == nil && node().Ineligible, true)
	c.ok(&DrainNode{Node: "n1", Begin: &api.DrainRequest{Force: true}})
	equal(t, "a drain that has no time", node().Drain.Stage, api.DrainForced)
	c.ok(&DrainNode{Node: "n1", Cancel: &api.CancelDrainRequest{}})
	equal(t, "ready after the drain was cancelled", node().Ready(), true)
}
