package fsm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
)

func TestAssignments(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 4))
	ids := c.run("web", 4, "n1", "n2")
	poll := func(since uint64) (out []api.ID) {
		for _, row := range c.m.Snapshot().Assignments("n1", since, 0) {
			out = append(out, row.ID)
		}
		return out
	}
	equals(t, "all", poll(0), []api.ID{ids[0], ids[2]})
	seen := c.index
	equals(t, "nothing new", poll(seen), nil)
	woken := c.m.Watch(WatchKey{Table: TableNodeAllocations, Key: "n1"})
	c.report(ids[1], api.PhaseRunning)
	equals(t, "another node's", poll(seen), nil)
	select {
	case <-woken:
		t.Fatal("woken for another node's allocation")
	default:
	}
	c.report(ids[2], api.PhaseFailed)
	<-woken
	equals(t, "poll after an allocation ended", poll(seen), nil)
	equals(t, "first poll after that", poll(0), []api.ID{ids[0]})
	equals(t, "the future", poll(^uint64(0)), nil)
	equal(t, "the node's index", c.m.Snapshot().TableIndex(WatchKey{Table: TableNodeAllocations, Key: "n1"}), c.index)
	equal(t, "the other node's", c.m.Snapshot().TableIndex(WatchKey{Table: TableNodeAllocations, Key: "n2"}), c.index-1)

	woken = c.m.Watch(WatchKey{Table: TableAssignments, Key: "n1"})
	c.report(ids[0], api.PhaseRunning)
	equals(t, "its own report", poll(seen), nil)
	select {
	case <-woken:
		t.Fatal("woken for the node's own report")
	default:
	}
	c.ok(&StopAllocation{ID: ids[0], NoShutdownDelay: true})
	select {
	case <-woken:
	default:
		t.Fatal("not woken for a new instruction")
	}
	equals(t, "a new instruction", poll(seen), []api.ID{ids[0]})
}

func TestJobRowsOrder(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	job := testJob("shop", api.JobService, 1)
	job.Tasks = nil
	for _, name := range []string{"web", "zeta", "alpha"} { // handles are assigned in this order
		task := api.DefaultTask(name)
		task.Count = 2
		job.Tasks = append(job.Tasks, task)
	}
	c.register(job)
	p := c.plan("shop", api.EvalPending)
	for _, name := range []string{"web", "alpha", "zeta"} {
		for slot := range uint32(2) {
			c.put(p, 1-slot, "n1").Task = name
		}
	}
	c.ok(&CommitPlan{Plan: p})
	first := c.live("shop")[0]
	c.report(first, api.PhaseFailed)
	p = c.plan("shop", api.EvalPending)
	c.put(p, 0, "n1").Task = "alpha"
	c.ok(&CommitPlan{Plan: p})

	var all, planned []string
	for row := range c.m.Snapshot().JobAllRows("shop") {
		all = append(all, api.InstanceName(row.Job, row.Task, row.Slot))
	}
	for row := range c.m.Snapshot().JobRows("shop") {
		planned = append(planned, api.InstanceName(row.Job, row.Task, row.Slot))
		if row.ID == first {
			t.Fatal("JobRows returned an ended allocation that was replaced")
		}
	}
	want := []string{"shop/alpha[0]", "shop/alpha[0]", "shop/alpha[1]", "shop/web[0]", "shop/web[1]", "shop/zeta[0]",
		"shop/zeta[1]"}
	equals(t, "all", all, want)
	equals(t, "for a plan", planned, want[1:])
	equal(t, "stopping early", len(first3(c.m.Snapshot())), 3)
}

func first3(s *Snapshot) (out []model.AllocationRow) {
	for row := range s.JobRows("shop") {
		out = append(out, row)
		if len(out) == 3 {
			break
		}
	}
	return out
}

func TestAllocationView(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	e := c.register(testJob("web", api.JobService, 1)).Evaluation
	p := c.plan("web", api.EvalComplete)
	c.put(p, 0, "n1", 8080, 25000)
	c.ok(&CommitPlan{Plan: p})
	placed := c.at
	id := c.live("web")[0]
	a, _ := c.m.Snapshot().Allocation(id)
	if a.ExitCode != nil || !a.StartedAt.IsZero() || !a.FinishedAt.IsZero() {
		t.Fatalf("it has not run yet: %+v", a)
	}
	c.report(id, api.PhaseFailed, func(st *model.AllocationStatus) {
		st.ExitCode = 137
		st.Signal = 9
		st.Failure = model.FailureOOM
		st.Message = "killed for want of memory"
		st.FinishedAt = 9000
	})
	a, _ = c.m.Snapshot().Allocation(id)
	text := c.m.Snapshot().Text()
	equal(t, "ID", a.ID, text.Format(id))
	equal(t, "name", a.Name, "web[0]")
	equal(t, "node", a.NodeName+" "+a.NodeAddress, "host-n1 10.0.0.1")
	equal(t, "evaluation", a.Evaluation, text.Format(e))
	equal(t, "exit", *a.ExitCode, 137)
	equal(t, "oom", a.OOM, true)
	message, _ := c.m.Snapshot().AllocationReasons(id)
	equal(t, "message", message, "killed for want of memory")
	equal(t, "created", a.CreatedAt.UnixNano(), placed)
	equal(t, "modified", a.ModifiedAt.UnixNano(), c.at)
	equal(t, "finished", a.FinishedAt, time.UnixMilli(9000).UTC())
	equals(t, "ports", a.Ports, []api.PortBinding{{Label: "p0", Host: 8080, To: 80},
		{Label: "p1", Host: 25000, To: 80}})
	if _, ok := c.m.Snapshot().Allocation(999); ok {
		t.Fatal("there is no such allocation")
	}
}

func TestFindByPrefix(t *testing.T) {
	c := newCluster(t)
	c.nodes("aa1", "aa2", "b1")
	c.register(testJob("web", api.JobService, 60))
	ids := c.run("web", 60, "aa1", "aa2")
	c.ok(&RaiseEpoch{})
	c.ok(&RegisterNode{Node: testNode("b1"), Ready: true})
	c.ok(&Resume{})
	c.register(testJob("more", api.JobService, 5))
	ids = append(ids, c.run("more", 5, "b1")...)
	slices.Sort(ids)
	s := c.m.Snapshot()
	for _, id := range ids {
		text := s.Text().Format(id)
		for n := 0; n <= len(text); n++ {
			var want []api.ID
			for _, other := range ids {
				if strings.HasPrefix(s.Text().Format(other), text[:n]) {
					want = append(want, other)
				}
			}
			equals(t, text[:n], s.FindAllocations(text[:n]), want)
		}
	}
	for _, nothing := range []string{"x", "0123456789abcdef", "0123456789abcdef0", "ABCDEF"} {
		equals(t, nothing, s.FindAllocations(nothing), nil)
	}
	e := s.Open("web").ID
	equals(t, "evaluation", s.FindEvaluations(s.Text().Format(e)[:9]), []api.ID{e})
	equal(t, "evaluations", len(s.FindEvaluations("")), len(collect(s.Evaluations())))
	equal(t, "nodes", len(s.FindNodes("aa")), 2)
	equal(t, "all nodes", len(s.FindNodes("")), 3)
	equal(t, "no node", len(s.FindNodes("c")), 0)
}
