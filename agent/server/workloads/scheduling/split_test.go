package scheduling

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/internal/model"
)

// TestSplit checks that the parts of a plan contain the same changes as the plan. No part may be too large or separate
// a replacement from its stop, and only the last part of a job may set the status of its evaluation.
func TestSplit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		plan := drawPlan(t)
		changes := rapid.IntRange(2, 10).Draw(t, "changes")
		size := rapid.IntRange(500, 5000).Draw(t, "size")
		var got model.Plan
		for _, part := range split(plan, changes, size) {
			n := 0
			for _, j := range part.Jobs {
				n += len(j.Placements) + len(j.Stops) + len(j.InPlace) + len(j.Preemptions)
				stops := make(map[api.ID]bool)
				for _, s := range j.Stops {
					stops[s.Allocation] = true
				}
				for _, p := range j.Placements {
					if p.Replaces != 0 && !stops[p.Replaces] {
						t.Fatalf("the replacement for %d was separated from its stop", p.Replaces)
					}
				}
				merge(t, &got, j)
			}
			if n > changes || part.BaseIndex != plan.BaseIndex {
				t.Fatalf("chunk has %d changes (limit %d) and base index %d", n, changes, part.BaseIndex)
			}
		}
		if len(got.Jobs) != len(plan.Jobs) {
			t.Fatalf("got %d jobs, want %d", len(got.Jobs), len(plan.Jobs))
		}
		for i, want := range plan.Jobs {
			g := got.Jobs[i]
			if len(g.Placements) != len(want.Placements) || len(g.Stops) != len(want.Stops) ||
				len(g.InPlace) != len(want.InPlace) ||
				!slices.Equal(g.Preemptions, want.Preemptions) || !slices.Equal(g.Reservations, want.Reservations) ||
				g.WakeAt != want.WakeAt ||
				g.Status != want.Status || g.Message != want.Message || len(g.Explanations) != len(want.Explanations) {
				t.Fatalf("job %d: %+v, want %+v", i, g, want)
			}
		}
	})
}

func drawPlan(t *rapid.T) *model.Plan {
	plan := &model.Plan{BaseIndex: 7}
	id := api.ID(0)
	for i := range rapid.IntRange(0, 6).Draw(t, "jobs") {
		j := model.JobPlan{Evaluation: api.ID(1000 + i), Job: fmt.Sprint("job-", i), Status: api.EvalComplete,
			Message: "done"}
		if rapid.Bool().Draw(t, "explained") {
			j.Explanations = []api.Explanation{{Task: "web", Note: api.Reason(strings.Repeat("x", 300))}}
		}
		if rapid.Bool().Draw(t, "waits") {
			j.Status, j.WakeAt = api.EvalBlocked, int64(i+1)
			j.Reservations = []api.Reservation{{Node: "n1", Resources: api.Resources{Memory: 64}},
				{Node: "n2", Resources: api.Resources{CPU: 500}}}
		}
		for range rapid.IntRange(0, 20).Draw(t, "changes") {
			id++
			switch rapid.IntRange(0, 4).Draw(t, "kind") {
			case 0:
				j.Placements = append(j.Placements, model.Placement{Task: "web", Slot: uint32(id)})
			case 1:
				j.Placements = append(j.Placements, model.Placement{Task: "web", Slot: uint32(id), Replaces: id})
				j.Stops = append(j.Stops, model.Stop{Allocation: id, Reason: "replaced"})
			case 2:
				j.Stops = append(j.Stops, model.Stop{Allocation: id})
			case 3:
				j.InPlace = append(j.InPlace, id)
			case 4:
				j.Preemptions = append(j.Preemptions, model.Preemption{Allocation: id, Job: "low", Reason: "preempted"})
			}
		}
		plan.Jobs = append(plan.Jobs, j)
	}
	return plan
}

// merge joins the parts of a job's plan again. All parts except the last must leave the evaluation pending.
func merge(t *rapid.T, into *model.Plan, j model.JobPlan) {
	n := len(into.Jobs)
	if n == 0 || into.Jobs[n-1].Evaluation != j.Evaluation {
		into.Jobs = append(into.Jobs, j)
		return
	}
	last := &into.Jobs[n-1]
	if last.Status != api.EvalPending || len(last.Explanations)+len(last.Reservations) > 0 || last.WakeAt != 0 {
		t.Fatalf("non-final chunk has status %s, want pending", last.Status)
	}
	last.Placements = append(last.Placements, j.Placements...)
	last.Stops = append(last.Stops, j.Stops...)
	last.InPlace = append(last.InPlace, j.InPlace...)
	last.Preemptions = append(last.Preemptions, j.Preemptions...)
	last.Status = j.Status
	last.WakeAt = j.WakeAt
	last.Message = j.Message
	last.Explanations = j.Explanations
	last.Reservations = j.Reservations
}

func at(seconds float64) time.Time {
	return time.Unix(1_000_000, 0).Add(time.Duration(seconds * float64(time.Second)))
}
