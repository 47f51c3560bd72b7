package fsm

import (
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestStopAllocation(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 3))
	ids := c.run("web", 3, "n1")
	c.ok(&StopAllocation{ID: ids[2]})
	e := c.ok(&StopAllocation{ID: ids[0]}).Evaluation
	equals(t, "both are asked for", c.m.Snapshot().Evaluation(e).Stop, []api.ID{ids[0], ids[2]})
	equal(t, "nothing stops yet", c.desired(ids[0]), api.DesiredRun)
	c.report(ids[2], api.PhaseFailed)
	r := c.register(testJob("web", api.JobService, 4))
	equals(t, "what still lives is taken along", c.m.Snapshot().Evaluation(r.Evaluation).Stop, []api.ID{ids[0]})
}

// TestStopWithoutShutdownDelay checks that NoShutdownDelay applies immediately to instances that are already stopping,
// and to the others when a plan stops them. The job's next version must reset the setting.
func TestStopWithoutShutdownDelay(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 3))
	ids := c.run("web", 3, "n1")
	withoutDelay := func() (out []bool) {
		for _, id := range ids {
			row, _ := c.m.Snapshot().Row(id)
			out = append(out, row.SkipShutdownDelay)
		}
		return out
	}
	c.ok(&StopAllocation{ID: ids[0]})
	c.ok(&StopAllocation{ID: ids[1], NoShutdownDelay: true})
	equals(t, "after one was stopped without a delay", withoutDelay(), []bool{false, true, false})
	equal(t, "nothing stops yet", c.desired(ids[1]), api.DesiredRun)

	stop := func(ids ...api.ID) {
		p := c.plan("web", api.EvalComplete)
		for _, id := range ids {
			p.Jobs[0].Stops = append(p.Jobs[0].Stops, model.Stop{Allocation: id, Reason: "job stopped"})
		}
		c.ok(&CommitPlan{Plan: p})
	}
	c.ok(&StopJob{Name: "web"})
	stop(ids[0])
	equals(t, "after a normal stop", withoutDelay(), []bool{false, true, false})
	first := c.m.Snapshot().Open("web")
	again := c.ok(&StopJob{Name: "web", NoShutdownDelay: true}).Evaluation
	equal(t, "has a new evaluation", first == nil || again != first.ID, true)
	equals(t, "instances without a shutdown delay", withoutDelay(), []bool{true, true, false})
	stop(ids[1], ids[2])
	equals(t, "after the last one stopped", withoutDelay(), []bool{true, true, true})
	c.register(testJob("web", api.JobService, 3))
	equal(t, "the next version skips the shutdown delay", c.m.Snapshot().Job("web").SkipShutdownDelay, false)
}
