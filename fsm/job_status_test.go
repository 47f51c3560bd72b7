package fsm

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestStatusDuringUpdate(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	status := func() string { return c.m.Snapshot().Summary("web").Status }
	c.register(testJob("web", api.JobService, 2))
	ids := c.run("web", 2, "n1")
	for _, id := range ids {
		c.report(id, api.PhaseRunning)
	}
	equal(t, "first version", status(), api.JobRunning)

	next := testJob("web", api.JobService, 2)
	next.Tasks[0].Image = "hello:2"
	c.register(next)
	p := c.plan("web", api.EvalBlocked)
	p.Jobs[0].Explanations = []api.Explanation{{Task: "web", Wanted: 1, Filters: []api.FilterCount{{Nodes: 1}}}}
	c.ok(&CommitPlan{Plan: p})
	equal(t, "no node fits", status(), api.JobUpdateStuck)

	p = c.plan("web", api.EvalBlocked)
	p.Jobs[0].Stops = []model.Stop{{Allocation: ids[0]}}
	c.ok(&CommitPlan{Plan: p})
	c.report(ids[0], api.PhaseComplete)
	equal(t, "one instance is being replaced", status(), api.JobUpdating)

	id := c.m.Snapshot().Deployment("web").ID
	c.ok(&ChangeDeployment{id, api.DeploymentAction{Action: api.DeploymentPause}})
	equal(t, "paused", status(), api.JobUpdatePaused)
	c.ok(&ChangeDeployment{id, api.DeploymentAction{Action: api.DeploymentFail}})
	equal(t, "failed", status(), api.JobUpdateFailed)
}

func TestStatusWithoutOldInstances(t *testing.T) {
	wants := map[api.JobType]string{api.JobService: api.JobUpdateFailed, api.JobSystem: api.JobUpdating}
	for kind, want := range wants {
		c := newCluster(t)
		c.nodes("n1")
		c.register(testJob("web", kind, 1))
		old := c.run("web", 1, "n1")[0]
		equal(t, "first start", c.m.Snapshot().Summary("web").Status, api.JobPending)
		c.report(old, api.PhaseRunning)

		next := testJob("web", kind, 1)
		next.Tasks[0].Image = "hello:2"
		c.register(next)
		p := c.plan("web", api.EvalBlocked)
		p.Jobs[0].Stops = []model.Stop{{Allocation: old}}
		c.ok(&CommitPlan{Plan: p})
		c.report(old, api.PhaseComplete)
		c.run("web", 1, "n1")
		if d := c.m.Snapshot().Deployment("web"); d != nil {
			c.ok(&ChangeDeployment{d.ID, api.DeploymentAction{Action: api.DeploymentFail}})
		}
		equal(t, "the new instance has not started", c.m.Snapshot().Summary("web").Status, want)
	}
}

// TestFailedBatchJob checks that a batch job counts as failed once an instance has failed permanently and all other
// instances have ended.
func TestFailedBatchJob(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("sum", api.JobBatch, 2))
	ids := c.run("sum", 2, "n1")
	status := func() string { return c.m.Snapshot().Summary("sum").Status }
	c.report(ids[1], api.PhaseRunning)
	c.report(ids[0], api.PhaseFailed)
	equal(t, "one may be placed again", status(), api.JobDegraded)
	c.ok(&CommitPlan{Plan: c.plan("sum", api.EvalComplete)})
	equal(t, "the other one runs", status(), api.JobDegraded)
	c.report(ids[1], api.PhaseComplete)
	c.ok(&CommitPlan{Plan: c.plan("sum", api.EvalComplete)})
	equal(t, "all is over", status(), api.JobFailed)
}
