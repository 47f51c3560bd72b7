package scheduler_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

// TestRebalanceEnds rebalances random clusters. Every move must achieve the minimum gain or give a service its second
// node, and its target must be a node that has room and that the scheduler would choose. Once the moves are applied, no
// further moves may be proposed. If the test fails, rapid prints how to reproduce the failure.
func TestRebalanceEnds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, o := drawUneven(t)
		least := rapid.SampledFrom([]float64{5, 0.001, 1, 30}).Draw(t, "min gain")
		most := rapid.SampledFrom([]int{500, 3}).Draw(t, "most")
		for round := 0; ; round++ {
			if round > 200 {
				t.Fatalf("after %d rebalances there are still moves", round)
			}
			found := scheduler.Rebalance(w, most, least, o)
			if again := scheduler.Rebalance(w, most, least, o); fmt.Sprint(again) != fmt.Sprint(found) {
				t.Fatalf("different results for the same state: %v and %v", found, again)
			}
			if len(found.Moves) == 0 {
				if found.More {
					t.Fatal("no moves, but More is set")
				}
				return
			}
			moved := map[api.ID]bool{}
			for _, m := range found.Moves {
				if (m.Gain < least && m.Why != reason.Separates.New()) || moved[m.Row.ID] {
					t.Fatalf("%+v gains less than %g, or moves twice", m, least)
				}
				moved[m.Row.ID] = true
				carry(t, w, o, m)
			}
			if next := scheduler.Rebalance(w, most, least, o); !found.More && len(next.Moves) > 0 {
				t.Fatalf("More was not set, but there is %+v", next.Moves)
			}
		}
	})
}

// drawUneven draws an unbalanced cluster of healthy jobs by adding or replacing nodes after each job is placed.
func drawUneven(t *rapid.T) (*schedtest.World, scheduler.Options) {
	w, o := &schedtest.World{}, scheduler.Options{Algorithm: rapid.SampledFrom(api.Algorithms()).Draw(t, "algorithm")}
	node := func(i int) {
		n := drawNode(t, i)
		n.Status = api.NodeReady
		n.Ineligible = false
		n.Devices = nil
		n.Drivers = map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}
		n.Resources.CPU, n.Resources.Memory = n.Resources.CPU+500, n.Resources.Memory+500
		w.PutNode(n)
	}
	node(0)
	names := []string{"a", "b", "c", "d"}
	for i, name := range names[:rapid.IntRange(1, 4).Draw(t, "jobs")] {
		j := &api.Job{Name: name, Type: api.JobService, Priority: 50, Version: 1, ModifyIndex: w.Index() + 1,
			Scheduler: rapid.SampledFrom(append(api.Algorithms(), "", "", "")).Draw(t, "scheduler")}
		for _, task := range []string{"one", "two"}[:rapid.IntRange(1, 2).Draw(t, "tasks")] {
			d := drawTask(t, task)
			d.Devices = nil
			if rapid.Bool().Draw(t, "sidecar") {
				d.Parts = []api.TaskPart{
					{Name: "proxy", Kind: api.KindSidecar, Resources: api.Resources{CPU: 200, Memory: 200}},
				}
			}
			j.Tasks = append(j.Tasks, d)
		}
		w.PutJob(j)
		w.Apply(scheduler.Schedule(w, []*api.Evaluation{{ID: api.ID(i + 1), Job: name}},
			scheduler.Options{Algorithm: rapid.SampledFrom(api.Algorithms()).Draw(t, "then")}))
		for row := range w.Allocations(name) {
			w.Report(row.ID, api.PhaseRunning, model.FailureNone)
		}
		for range rapid.IntRange(0, 2).Draw(t, "more nodes") {
			node(rapid.IntRange(1, 6).Draw(t, "which"))
		}
		// Reduce the counts to the number of placed instances, because Rebalance ignores jobs with missing instances.
		for _, task := range j.Tasks {
			task.Count = 0
			for row := range w.Allocations(name) {
				if row.Task == task.Name {
					task.Count++
				}
			}
		}
	}
	return w, o
}

// carry applies a move after checking that the scheduler would choose the same node.
func carry(t *rapid.T, w *schedtest.World, o scheduler.Options, m scheduler.Relocation) {
	row, ports, _ := w.Allocation(m.Row.ID)
	nodes := slices.Collect(func(yield func(*api.Node) bool) {
		for n := range w.Nodes() {
			if !yield(n) {
				return
			}
		}
	})
	row.Desired, row.Phase = api.DesiredStop, api.PhaseComplete
	w.PutAllocation(row, ports)
	plan := scheduler.Schedule(w, []*api.Evaluation{{ID: 99, Job: row.Job}}, o)
	if p := plan.Jobs[0].Placements; len(p) != 1 || p[0].Slot != row.Slot || p[0].Node != nodes[m.To].ID {
		t.Fatalf("%s/%s[%d] moves to %s, but the scheduler would place it at %+v", row.Job, row.Task, row.Slot,
			nodes[m.To].ID, p)
	}
	w.Apply(plan)
	for r := range w.Allocations(row.Job) {
		if r.Live() && r.Phase != api.PhaseRunning {
			w.Report(r.ID, api.PhaseRunning, model.FailureNone)
		}
	}
}
