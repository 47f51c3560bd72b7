package fsm

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestStopAndResubmitJob(t *testing.T) {
	c := newCluster(t)
	c.refused(api.CodeNotFound, &StopJob{Name: "web"})
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	id := c.run("web", 1, "n1")[0]
	before := c.m.Snapshot().Job("web").ModifyIndex
	e := c.ok(&StopJob{Name: "web"}).Evaluation
	equal(t, "cause", c.m.Snapshot().Evaluation(e).Cause, api.CauseStop)
	equal(t, "again", c.ok(&StopJob{Name: "web"}).Evaluation, e)
	if c.m.Snapshot().Job("web").ModifyIndex <= before {
		t.Fatal("a stop does not raise the job's modify index")
	}

	p := c.plan("web", api.EvalComplete)
	p.Jobs[0].Stops = []model.Stop{{Allocation: id, Reason: "the job is stopped"}}
	c.ok(&CommitPlan{Plan: p})
	equal(t, "status", c.m.Snapshot().Summary("web").Status, api.JobStopping)
	c.report(id, api.PhaseComplete)
	equal(t, "status", c.m.Snapshot().Summary("web").Status, api.JobDead)
	equal(t, "nothing is left to look at", c.status("web"), "")

	r := c.register(testJob("web", api.JobService, 1))
	equal(t, "version", r.Version, 2)
	equal(t, "changed", r.Changed, true)
	equal(t, "queued", c.m.Snapshot().Summary("web").Counts.Queued, 1)
}
