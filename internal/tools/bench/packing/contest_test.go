package packing

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCubePlacesMostGPUs compares the algorithms on a cluster of 69 nodes, averaged over three traces. Cube's default
// must place the largest share of the GPUs. All random numbers come from fixed seeds, so the result is always the same.
func TestCubePlacesMostGPUs(t *testing.T) {
	const traces = 3
	for _, vary := range []string{"", "gpushare60", "multigpu30", "gpuspec25", "cpu200"} {
		t.Run(vary, func(t *testing.T) {
			var ours int64
			for _, k := range contenders() {
				placed := int64(0)
				for seed := range uint64(traces) {
					trace, err := Vary(synthetic(seed+1), vary, seed)
					if err != nil {
						t.Fatal(err)
					}
					c := newCluster(trace.Machines)
					o, err := replay(context.Background(), c, trace, k.build(c, trace, seed),
						arrivals(trace, pressure, seed))
					if err != nil {
						t.Fatal(err)
					}
					if o.missed > 0 {
						t.Errorf("%s refused %d tasks although there was room (trace %d)", k.name, o.missed, seed)
					}
					placed += o.placed.GPU
				}
				t.Logf("%s: %d", k.name, placed/traces)
				if k.name == cubeAlgorithm {
					ours = placed
				}
				if placed > ours {
					t.Errorf("%s places %d thousandths of a GPU on average, Cube only %d", k.name,
						placed/traces, ours/traces)
				}
			}
		})
	}
}

// TestCubeNeedsFewestNodes checks that no other algorithm needs fewer nodes than Cube's default.
func TestCubeNeedsFewestNodes(t *testing.T) {
	trace, err := Vary(synthetic(1), "nodes60", 1)
	if err != nil {
		t.Fatal(err)
	}
	ours := 0
	for _, k := range contenders() {
		sum := 0
		for seed := range uint64(3) {
			n, err := compact(context.Background(), trace, k.build, seed, lowerBound(trace, seed))
			if err != nil {
				t.Fatal(err)
			}
			if n == 0 {
				n = maxCopies*len(trace.Machines) + 1
			}
			sum += n
		}
		t.Logf("%s: %d", k.name, sum)
		if k.name == cubeAlgorithm {
			ours = sum
		}
		if sum < ours {
			t.Errorf("%s needs %d nodes over three orders, but Cube needs %d", k.name, sum, ours)
		}
	}
}

// TestDeterministic checks that Cube's placements depend only on the trace.
func TestDeterministic(t *testing.T) {
	places := func() (all []placement) {
		trace := synthetic(3)
		c := newCluster(trace.Machines)
		a := newCube(c, "binpack")
		for n := range trace.Tasks {
			k := &trace.Tasks[n]
			if s, ok := a.place(n, k); ok {
				c.change(s, k, 1)
				all = append(all, s)
			}
		}
		return all
	}
	first, second := places(), places()
	if len(first) != len(second) {
		t.Fatalf("%d placements, then %d", len(first), len(second))
	}
	for i := range first {
		if first[i] != second[i] {
			t.Fatalf("placement %d is %+v, then %+v", i, first[i], second[i])
		}
	}
}

func TestRun(t *testing.T) {
	nodes, tasks := synthetic(1).csv()
	dir := write(t, nodes, tasks)
	into := filepath.Join(dir, "result.json")
	var out bytes.Buffer
	args := []string{"-trace", dir, "-json", into, "-seeds", "2", "-replays", "1", "-algorithms",
		"cube,cube:spread,fgd", "-vary", "nodes50"}
	if err := Run(context.Background(), args, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"without departures", "with departures", "compaction", "cube:spread"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in the output:\n%s", want, out.String())
		}
	}
	b, err := os.ReadFile(into)
	if err != nil {
		t.Fatal(err)
	}
	var r struct {
		Metrics []struct {
			Name  string
			Value float64
		}
	}
	if err := json.Unmarshal(b, &r); err != nil {
		t.Fatal(err)
	}
	metrics := map[string]float64{}
	for _, f := range r.Metrics {
		metrics[f.Name] = f.Value
	}
	for _, name := range []string{"without: cube: GPU placed", "with: fgd: GPU of capacity",
		"compaction: cube:spread"} {
		if metrics[name] <= 0 {
			t.Errorf("metric %q is %v", name, metrics[name])
		}
	}
	for _, args := range [][]string{{}, {"-trace", dir, "-vary", "nonsense"},
		{"-trace", dir, "-algorithms", "nonsense"},
		{"-trace", dir, "-parts", "nonsense"}, {"-trace", t.TempDir()}, {"-trace", dir, "-seeds", "0"}} {
		if err := Run(context.Background(), args, &out); err == nil {
			t.Errorf("accepted arguments %q", args)
		}
	}
	stopped, cancel := context.WithCancel(context.Background())
	cancel()
	if err := Run(stopped, []string{"-trace", dir}, &out); err != context.Canceled &&
		!strings.Contains(err.Error(), "canceled") {
		t.Errorf("a cancelled run returns %v", err)
	}
}
