package whatif

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/scheduler"
)

// TestCheckNodeLoss runs the stories in testdata/nodeloss. The commands nodes, run and down are the same as in
// TestSimulate. The survive command has no input and takes one argument, simulations=N.
func TestCheckNodeLoss(t *testing.T) {
	datadriven.Walk(t, "testdata/nodeloss", func(t *testing.T, path string) {
		c := newCluster(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			for line := range strings.Lines(d.Input) {
				switch words := strings.Fields(line); d.Cmd {
				case "nodes":
					c.node(words)
				case "run":
					c.do(&fsm.RegisterJobs{Jobs: []*api.Job{c.job(words)}})
				case "down":
					c.do(&fsm.NodesDown{Nodes: words})
				}
			}
			c.settle()
			if d.Cmd != "node-loss" {
				return ""
			}
			simulations := 100
			d.MaybeScanArgs(t, "simulations", &simulations)
			s := CheckNodeLoss(t.Context(), c.machine.Snapshot(), simulations, c.options())
			return fmt.Sprintf("%s\n(%d of %d checked, %d fail)\n", wording.NodeLossCheck(s),
				s.Checked, s.Nodes, s.Failing)
		})
	})
}

// TestCheckNodeLossIsNeverWrong compares the result with a simulation of the loss of each node.
func TestCheckNodeLossIsNeverWrong(t *testing.T) {
	proven := 0
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		snapshot := c.machine.Snapshot()
		truth := api.NodeLossCheck{Tolerated: api.ToleratedYes}
		worst := 0
		for n := range snapshot.Nodes() {
			s, err := Simulate(snapshot, []Step{{Down: n.ID}}, c.options())
			if err != nil {
				t.Fatal(err)
			}
			if !s.Fits() {
				truth.Tolerated = api.ToleratedNo
				truth.Failing++
				worst = max(worst, s.Missing)
			}
		}
		got := CheckNodeLoss(t.Context(), snapshot, 100, c.options())
		if got.Tolerated != truth.Tolerated || got.Failing != truth.Failing || got.Checked != got.Nodes {
			t.Fatalf("got %+v, but simulating each node gives %+v", got, truth)
		}
		if got.Failing > 0 &&
			(got.Critical[0].Missing != worst || got.Critical[0].Instance == "" || got.Critical[0].Lacks.Kind == "") {
			t.Fatalf("the worst loss misses %d: %+v", worst, got.Critical)
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if got := CheckNodeLoss(canceled, snapshot, 100, c.options()); got.Checked > 0 ||
			(got.Nodes > 0 && got.Tolerated != api.ToleratedUnknown) {
			t.Fatalf("a canceled check returned %+v", got)
		}
		few := CheckNodeLoss(t.Context(), snapshot, 0, c.options())
		if few.Tolerated == api.ToleratedNo ||
			(few.Tolerated == api.ToleratedYes && truth.Tolerated != api.ToleratedYes) {
			t.Fatalf("without a simulation %+v, want %+v", few, truth)
		}
		if few.Tolerated == api.ToleratedYes && few.Nodes > 0 {
			proven++
		}
	})
	if proven == 0 {
		t.Error("every random cluster needed a simulation")
	}
}

// TestProvablyFitsIsSound simulates the loss of each node that provablyFits would skip. The node's instances must fit
// on other nodes, even during updates.
func TestProvablyFitsIsSound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		for range rapid.IntRange(0, 3).Draw(t, "changes") {
			c.do(&fsm.RegisterJobs{Jobs: []*api.Job{c.job([]string{fmt.Sprintf("j%d",
				rapid.IntRange(0, 6).Draw(t, "job")),
				fmt.Sprintf("count=%d", rapid.IntRange(0, 6).Draw(t, "count")), "image=" +
					rapid.SampledFrom([]string{"hello:1", "hello:2"}).Draw(t, "image")})}})
			if rapid.Bool().Draw(t, "schedule") {
				c.schedule()
			}
		}
		base := newDraft(c.machine.Snapshot())
		census, room := newCensus(base, len(base.nodes)), scheduler.NewHeadroom(base)
		for node := range base.nodes {
			if !census.provablyFits(room, node) {
				continue
			}
			if l := simulateLoss(base.fork(), node, c.options()); l.Missing > 0 {
				t.Fatalf("sure of %s, but %+v", base.nodes[node].Name, l)
			}
		}
	})
}

// BenchmarkCheckNodeLoss measures the check in half-empty and in full clusters.
func BenchmarkCheckNodeLoss(b *testing.B) {
	for _, of := range []struct {
		name             string
		nodes, instances int
		full             bool
	}{{"500", 500, 20_000, false}, {"5000", 5000, 200_000, false}, {"500-full", 500, 20_000, true},
		{"5000-full", 5000, 200_000, true}} {
		c := large(b, of.nodes, of.instances)
		if of.full { // fill the nodes, so that no other instance fits
			c.do(&fsm.RegisterJobs{Jobs: []*api.Job{c.job([]string{"filler", fmt.Sprintf("count=%d", of.nodes),
				"distinct", "memory=100", "cpu=3900"})}})
			s := c.machine.Snapshot()
			c.do(&fsm.CommitPlan{Plan: scheduler.Schedule(s, s.Runnable(1), scheduler.Options{})})
		}
		s := c.machine.Snapshot()
		b.Run(of.name, func(b *testing.B) {
			var out *api.NodeLossCheck
			for b.Loop() {
				out = CheckNodeLoss(b.Context(), s, 200, scheduler.Options{})
			}
			b.Log(wording.NodeLossCheck(out))
		})
	}
}
