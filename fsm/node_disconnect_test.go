package fsm

import (
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
)

// keptJob returns a job whose instances are kept while their node is disconnected.
func keptJob(name string, count int, after time.Duration) *api.Job {
	j := testJob(name, api.JobService, count)
	j.Tasks[0].Disconnect.LostAfter = after
	return j
}

func (c *cluster) stops(job string, status api.EvaluationStatus, ids ...api.ID) {
	c.t.Helper()
	p := c.plan(job, status)
	for _, id := range ids {
		p.Jobs[0].Stops = append(p.Jobs[0].Stops, model.Stop{Allocation: id, Reason: "given up"})
	}
	c.ok(&CommitPlan{Plan: p})
}

// TestDisconnectedNode checks that instances with a disconnect block keep their state and slots. Instances that are
// already stopping are marked lost, because no client can stop them. A reconnected node must report all of its
// instances again before it is ready.
func TestDisconnectedNode(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(keptJob("web", 3, 10*time.Minute))
	c.register(testJob("api", api.JobService, 1))
	web, other := c.run("web", 3, "n1"), c.run("api", 1, "n1")
	for _, id := range append(web, other...) {
		c.report(id, api.PhaseRunning)
	}
	c.stops("web", api.EvalComplete, web[2])
	row := func(id api.ID) model.AllocationRow { r, _ := c.m.Snapshot().Row(id); return r }

	c.ok(&NodesDown{Nodes: []string{"n1"}, Reason: "silent"})
	since := c.m.Snapshot().Now()
	equal(t, "kept", row(web[0]).Phase, api.PhaseRunning)
	equal(t, "health before the reconnect", row(web[0]).Health, api.HealthHealthy)
	equal(t, "though it is away", row(web[0]).Disconnected, true)
	equal(t, "its task says nothing of that", row(other[0]).Phase, api.PhaseLost)
	equal(t, "it was to stop", row(web[2]).Phase, api.PhaseLost)
	equal(t, "evaluated jobs", len(c.runnable()), 2)
	a, _ := c.m.Snapshot().Allocation(web[0])
	equal(t, "until", a.Disconnected.LostAt.UnixNano(), since+int64(10*time.Minute))

	p := c.plan("web", api.EvalComplete)
	c.put(p, 0, "n2")
	equal(t, "the slot is held", c.ok(&CommitPlan{Plan: p}).Accepted, 0)
	next := c.beside(web[0], "n2")
	c.stops("web", api.EvalComplete, web[1])
	equal(t, "phase of an instance stopped on a disconnected node", row(web[1]).Phase, api.PhaseLost)
	equal(t, "status of its evaluation", c.status("web"), api.EvalPending)

	c.wait(time.Minute)
	c.ok(&RegisterNode{Node: testNode("n1"), Ready: true})
	equal(t, "status before the node reported its instances", c.m.Snapshot().Node("n1").Status, api.NodeInitializing)
	equal(t, "it is away till then", row(web[0]).Disconnected, true)
	equal(t, "health before the next report", row(web[0]).Health, api.HealthUnknown)
	c.ok(&NodesDown{Nodes: []string{"n1"}, Reason: "silent again"})
	equal(t, "it was away all the time", c.m.Snapshot().Node("n1").Disconnection.Since.UnixNano(), since)
	c.ok(&RegisterNode{Node: testNode("n1"), Ready: true})
	c.ok(&UpdateStatuses{Reports: []NodeReport{{Node: "n1",
		Statuses: []model.AllocationStatus{{ID: web[0], Seq: 1, Phase: api.PhaseRunning, Health: api.HealthHealthy,
			StartedAt: 5}}}}})
	c.stops("web", api.EvalComplete)
	c.ok(&NodeReady{Node: "n1", Incarnation: 1})
	equal(t, "it is back", row(web[0]).Disconnected, false)
	equal(t, "health after the report", row(web[0]).Health, api.HealthHealthy)
	equal(t, "cause of the job's evaluation", c.m.Snapshot().Open("web").Cause, api.CauseReconnect)
	equal(t, "the replacement has ended", row(next).Phase.Terminal(), false)

	c.stops("web", api.EvalComplete, web[0])
	equal(t, "who can be asked to stop is asked", row(web[0]).Phase, api.PhaseRunning)
	c.ok(&NodesDown{Nodes: []string{"n1"}, Reason: "silent"})
	equal(t, "nothing was kept this time", c.m.Snapshot().Node("n1").Disconnection == nil, true)
}

func TestDisconnectedNodeIsRemoved(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(keptJob("web", 1, 48*time.Hour))
	web := c.run("web", 1, "n1")
	c.ok(&NodesDown{Nodes: []string{"n1"}, Reason: "silent"})
	c.wait(47 * time.Hour)
	c.ok(&Reap{})
	equal(t, "nothing is forgotten that may run", c.m.Snapshot().Garbage(10) == nil, true)
	c.stops("web", api.EvalComplete, web[0])
	c.ok(&StopJob{Name: "web"})
	for range 3 {
		if r := c.m.Snapshot().Garbage(10); r != nil {
			c.ok(r)
		}
	}
	equal(t, "then it is", c.m.Snapshot().Node("n1") == nil, true)
}

// disconnectStory returns a cluster with disconnected and reconnected nodes that have live allocations.
func disconnectStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2", "n3")
	c.register(keptJob("web", 4, time.Hour))
	web := c.run("web", 4, "n1", "n2")
	for _, id := range web {
		c.report(id, api.PhaseRunning)
	}
	c.ok(&NodesDown{Nodes: []string{"n1", "n2"}, Reason: "silent"})
	c.beside(web[0], "n3")
	c.beside(web[1], "n3")
	c.stops("web", api.EvalComplete, web[2])
	c.ok(&RegisterNode{Node: testNode("n2"), Ready: true})
	c.ok(&NodeReady{Node: "n2", Incarnation: 1})
	c.report(web[3], api.PhaseFailed)
	return c
}
