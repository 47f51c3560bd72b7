package fsm

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestFirstPlanWins(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 2))
	first, second := c.plan("web", api.EvalComplete), c.plan("web", api.EvalComplete)
	c.put(first, 0, "n1")
	c.put(second, 0, "n2")
	c.put(second, 1, "n2")
	first.Jobs[0].Status = api.EvalPending
	equal(t, "first", c.ok(&CommitPlan{Plan: first}).Accepted, 1)
	r := c.ok(&CommitPlan{Plan: second})
	equal(t, "second", r.Accepted, 1)
	equal(t, "rejected slot", r.Rejections[0].Slot, 0)
	e := c.m.Snapshot().Open("web")
	equal(t, "the evaluation stays", e.Status, api.EvalPending)
	equal(t, "fruitless plans", e.Rejections, 0)
	equal(t, "placed", e.Placed, 2)

	c.ok(&CommitPlan{Plan: first})
	c.ok(&CommitPlan{Plan: first})
	equal(t, "fruitless plans", c.m.Snapshot().Open("web").Rejections, 2)
}

func TestRejectedPartKeepsEvaluationOpen(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	first, second := c.plan("web", api.EvalPending), c.plan("web", api.EvalComplete)
	c.put(first, 0, "n9")
	c.put(second, 1, "n1")
	c.ok(&CommitPlan{Plan: first})
	c.ok(&CommitPlan{Plan: second})
	equal(t, "status", c.status("web"), api.EvalPending)
	third := c.plan("web", api.EvalComplete)
	c.put(third, 0, "n1")
	c.ok(&CommitPlan{Plan: third})
	equal(t, "status of a plan that knows", c.status("web"), "")
}

func TestInPlaceUpdate(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	id := c.run("web", 1, "n1")[0]
	c.register(testJob("web", api.JobService, 2))
	p := c.plan("web", api.EvalComplete)
	p.Jobs[0].InPlace = []api.ID{id, 999}
	c.put(p, 1, "n1")
	c.ok(&CommitPlan{Plan: p})
	row, _ := c.m.Snapshot().Row(id)
	equal(t, "version", row.Version, 2)
	equal(t, "modified", row.ModifyIndex, c.index)
}

func TestStalePlanIsRejected(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	ids := c.run("web", 2, "n1")
	c.register(testJob("web", api.JobService, 1))
	p := c.plan("web", api.EvalComplete)
	p.Jobs[0].Stops = []model.Stop{{Allocation: ids[1]}}
	c.ok(&StopAllocation{ID: ids[0]}) // supersedes the evaluation without changing the job
	c.ok(&CommitPlan{Plan: p})
	equal(t, "the facts hold", c.desired(ids[1]), api.DesiredStop)
	equal(t, "the newer evaluation", c.status("web"), api.EvalPending)
	p.Jobs[0].Stops = []model.Stop{{Allocation: ids[0]}}
	c.register(testJob("web", api.JobService, 3))
	c.ok(&CommitPlan{Plan: p})
	equal(t, "they hold no more", c.desired(ids[0]), api.DesiredRun)
}

func TestExplanationsAreBounded(t *testing.T) {
	c := newCluster(t)
	c.register(testJob("web", api.JobService, 1))
	p := c.plan("web", api.EvalBlocked)
	x := api.Explanation{Task: "web", Wanted: 1, Nodes: 9, Note: api.Reason(strings.Repeat("é", 5000))}
	for range 100 {
		x.Filters = append(
			x.Filters,
			api.FilterCount{
				FilterResult: api.FilterResult{Filter: api.Filter{Name: strings.Repeat("f", 100)}},
				Nodes:        1,
			},
		)
	}
	p.Jobs[0].Explanations = []api.Explanation{{Task: "small", Note: "as it is"}, x}
	c.ok(&CommitPlan{Plan: p})
	got := c.m.Snapshot().Open("web").Explanations
	equal(t, "the small one", got[0].Note, "as it is")
	if size := explanationSize(&got[1]); size > api.MaxExplanationSize || len(got[1].Filters) == 0 {
		t.Fatalf("%d bytes with %d filters are kept", size, len(got[1].Filters))
	}
}

// TestPreemption checks that preempted instances are stopped with a reason and that their job is evaluated. Other jobs
// must not be affected.
func TestPreemption(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	ranked := func(name string, priority int) api.ID {
		j := testJob(name, api.JobService, 1)
		j.Priority = priority
		c.register(j)
		id := c.run(name, 1, "n1")[0]
		c.report(id, api.PhaseRunning)
		return id
	}
	low, equalTo, high, web := ranked("low", 20), ranked("equal", 50), ranked("high", 80), ranked("web", 50)
	c.register(testJob("web", api.JobService, 2))
	p := c.plan("web", api.EvalBlocked)
	for name, id := range map[string]api.ID{"low": low, "equal": equalTo, "high": high, "web": web, "gone": 999} {
		p.Jobs[0].Preemptions = append(
			p.Jobs[0].Preemptions,
			model.Preemption{Allocation: id, Job: name, Reason: "gives way to web"},
		)
	}
	p.Jobs[0].Preemptions = append(
		p.Jobs[0].Preemptions,
		model.Preemption{Allocation: high, Job: "low", Reason: "is not of that job"},
	)
	p.Jobs[0].Reservations = []api.Reservation{{Node: "n1", Resources: oneSize}}
	c.ok(&CommitPlan{Plan: p})
	owed := collect(c.m.Snapshot().WithReservations())
	equal(t, "reservations",
		len(owed) == 1 && owed[0].Job == "web" && owed[0].Reservations[0] == p.Jobs[0].Reservations[0],
		true)
	for id, want := range map[api.ID]api.Desired{low: api.DesiredStop, equalTo: api.DesiredRun, high: api.DesiredRun,
		web: api.DesiredRun} {
		row, _ := c.m.Snapshot().Row(id)
		equal(t, "desired of "+row.Job, row.Desired, want)
	}
	_, why := c.m.Snapshot().AllocationReasons(low)
	equal(t, "the reason", why, "gives way to web")
	told := c.m.Snapshot().Timeline("low")
	last := told[len(told)-1]
	equal(t, "what its timeline tells last", fmt.Sprint(last.Type, ": ", last.Detail), "stopping: gives way to web")
	equal(t, "cause of the job's evaluation", c.m.Snapshot().Open("low").Cause, api.CausePreempted)
	equal(t, "what waits", c.status("web"), api.EvalBlocked)
	c.report(low, api.PhaseComplete)
	equals(t, "there is room for what is more important first", c.runnable(), []string{"web", "low"})
	c.ok(&CommitPlan{Plan: c.plan("low", api.EvalBlocked)})
	equals(t, "what is kept for another is not for it", c.runnable(), []string{"web"})
	c.ok(&CommitPlan{Plan: c.plan("web", api.EvalComplete)})
	equal(t, "reservations of what is done", len(collect(c.m.Snapshot().WithReservations())), 0)
	equals(t, "room that is kept no more", c.runnable(), []string{"low"})
}
