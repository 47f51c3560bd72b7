package fsm

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestStatusFollowsTheHealthOfInstances(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	p := c.plan("web", api.EvalComplete)
	c.put(p, 0, "n1")
	c.put(p, 1, "n1")
	c.ok(&CommitPlan{Plan: p})
	one, two := c.live("web")[0], c.live("web")[1]
	is := func(when, want string) {
		t.Helper()
		equal(t, when, c.m.Snapshot().Summary("web").Status, want)
	}
	c.report(one, api.PhaseRunning, health(api.HealthUnknown))
	c.report(two, api.PhaseRunning, health(api.HealthUnknown))
	is("none is healthy yet", api.JobStarting)
	c.report(one, api.PhaseRunning)
	c.report(two, api.PhaseRunning)
	is("both are healthy", api.JobRunning)
	c.report(one, api.PhasePending, func(s *model.AllocationStatus) {
		s.Restarts = 1
		s.Failure = model.FailureExit
	})
	is("one has crashed", api.JobDegraded)
	c.report(two, api.PhaseRunning, health(api.HealthUnhealthy))
	is("the other fails its check", api.JobUnhealthy)
	c.report(one, api.PhaseRunning, func(s *model.AllocationStatus) { s.Failure = model.FailureExit })
	c.report(two, api.PhaseRunning)
	is("both have recovered", api.JobRunning)
}

func TestPeriodicJobSaysThatItsLastRunFailed(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(periodicJob("backup"))
	run := c.launch("backup").Registered[0].Name
	p := c.plan(run, api.EvalComplete)
	c.put(p, 0, "n1").Task = "backup"
	c.ok(&CommitPlan{Plan: p})
	c.report(c.live(run)[0], api.PhaseFailed)
	c.ok(&CommitPlan{Plan: c.plan(run, api.EvalComplete)})
	equal(t, "after a failure", c.m.Snapshot().Summary("backup").Status, api.JobLastRunFailed)
	run = c.launch("backup").Registered[0].Name
	equal(t, "during the next run", c.m.Snapshot().Summary("backup").Status, api.JobLastRunFailed)
	c.finish(run)
	equal(t, "after a success", c.m.Snapshot().Summary("backup").Status, api.JobWaiting)
}
