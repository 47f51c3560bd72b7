package command

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
)

// droppedMove reports a rebalance in which a node runs out of capacity.
type droppedMove struct{ api.Cluster }

func (droppedMove) PlanRebalance(context.Context, api.RebalanceRequest) (*api.RebalancePlan, error) {
	p := &api.RebalancePlan{Algorithm: "binpack", Moves: []api.PlannedMove{}, Looked: 4,
		Left: []api.SkipCount{{Instances: 2, Why: "batch jobs are not moved"}}}
	of := func(cpu int64) api.Fill {
		return api.Fill{Held: api.Resources{CPU: cpu}, Total: api.Resources{CPU: 1000}}
	}
	p.Moves = []api.PlannedMove{{Name: "web[0]", From: "n1", To: "n4", Gain: 33.25, Why: "binpack +33"},
		{Name: "web[1]", From: "n1", To: "n4", Gain: 12, Why: "spread +12"}}
	p.Nodes = []api.NodeOutcome{{Name: "n1", Leave: 2, Before: of(810), After: of(600)},
		{Name: "n4", Arrive: 2, Before: of(0), After: of(400)}}
	p.Before, p.After = api.Levels{Fullest: 81, Used: 1}, api.Levels{Fullest: 60, Emptiest: 40, Used: 2}
	p.Summary = wording.RebalancePlan(p)
	return p, nil
}

// Rebalance advances by one move per call. The last move is dropped instead of completed.
func (droppedMove) Rebalance(_ context.Context, q api.Query) (*api.RebalanceStatus, api.ReadMeta, error) {
	status := &api.RebalanceStatus{Stage: api.RebalanceMoving, StartedAt: time.Now(),
		Budget: api.DefaultRebalanceBudget()}
	for i := range uint64(3) {
		v := api.MoveView{Allocation: "f00d", Name: fmt.Sprintf("web[%d]", i), From: "n1", To: "n4", Gain: 33,
			Stage: api.MoveActive, Text: "waits to be healthy on n4"}
		switch {
		case i < q.Index && i == 2:
			v.Stage, v.Text = api.MoveDropped, "n4 no longer has enough capacity"
			status.Stage, status.EndedAt = api.RebalanceComplete, time.Now().Add(time.Minute)
		case i < q.Index:
			v.Stage, v.Text = api.MoveDone, "moved"
		}
		status.Moves = append(status.Moves, v)
	}
	return status, api.ReadMeta{Index: q.Index + 1}, nil
}

func TestRebalance(t *testing.T) {
	withScenarios(t, 2, func(u user) {
		u.runs(0, fakeTask("web", "count = 2", `spread { attribute = "node.name" }`))
		u.types(0, "rebalance", "-plan")
		u.shows("Nothing to move: no instance would benefit enough from moving (2 checked)")
		u.types(0, "rebalance")
		u.shows("Nothing to move")
		u.types(0, "task", "stop", "-purge", "web")
		u.types(0, "node", "eligibility", "n2", "-disable")
		u.runs(0, fakeTask("web", "count = 6", `spread { attribute = "node.name" }`))
		u.types(0, "node", "eligibility", "n2", "-enable")

		told := u.through(droppedMove{u.c.Up()})
		told.types(1, "rebalance", "-plan")
		golden(u.t, "rebalance-plan", told.stdout.String())
		told.types(1, "rebalance", "-plan", "-json")
		told.shows(`"Why": "binpack +33"`)
		told.types(2, "rebalance", "-max-moves", "1", "-per", "10m")
		told.shows(" moved; at most 1 in 10m",
			"1 of 3 instances moved, web[1] waits to be healthy on n4, web[2] waits to be healthy on n4",
			"web[2] was not moved from n1: n4 no longer has enough capacity",
			"Rebalance: 2 of 3 instances moved, 1 not moved, in 1m")
		told.types(0, "rebalance", "-status")
		told.shows("web[0]    n1    n4  33.0  moving  waits to be healthy on n4")

		u.comesToShow("not healthy yet", "rebalance", "-status")
		u.types(0, "rebalance", "-status", "-json")
		u.shows(`"Stage": "moving"`)
		u.types(0, "rebalance", "-cancel")
		u.shows(": 0 of 3 instances moved", "cancelled; moves in progress will finish")
		u.idles(20 * time.Second)
		u.types(0, "rebalance", "-detach")
		u.shows(": 0 of ", " moved; 2 at a time")
	})
}

func TestRebalanceErrors(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, p *terminal) {
		for line, want := range map[string]string{
			"-plan -cancel":            "-plan cannot be combined with -cancel",
			"-status -min-gain 3":      "-status cannot be combined with -min-gain",
			"-cancel -detach":          "-cancel cannot be combined with -detach",
			"-json":                    "-json requires -plan or -status",
			"-min-gain 0":              "min-gain must be positive",
			"-max-moves 0":             "max-moves must be between 1 and 500, got 0",
			"-max-moves 501":           "max-moves must be between 1 and 500, got 501",
			"-per -1m":                 `"per" must be between 0 and 168h, got -1m`,
			"-plan -min-gain 1000.001": "at most 1000, got 1000.001",
		} {
			before := strings.Count(p.stderr.String(), "\n")
			p.cube(255, append([]string{"rebalance"}, strings.Fields(line)...)...)
			p.complains(want)
			if n := strings.Count(p.stderr.String(), "\n") - before; n != 1 {
				t.Errorf("rebalance %s says %d lines:\n%s", line, n, p.stderr.String())
			}
		}
	})
}
