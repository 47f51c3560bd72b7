package failover

import (
	"testing"

	"cube/internal/tools/bench/cluster"
)

// TestNothingIsLost kills the leader twice while jobs change. All acknowledged writes must still be there.
func TestNothingIsLost(t *testing.T) {
	servers := cluster.Config{Servers: 3}
	r, err := Run(t.Context(), Config{Cluster: servers, Times: 2, Rate: 100, Progress: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	for name, is := range map[string]func(float64) bool{
		"acknowledged writes lost":     func(v float64) bool { return v == 0 },
		"acknowledged writes":          func(v float64) bool { return v > 50 },
		"next accepted write, slowest": func(v float64) bool { return v > 0 },
	} {
		if f, ok := r.Metric(name); !ok || !is(f.Value) {
			t.Errorf("%s: %+v", name, f)
		}
	}
	if f, ok := r.Metric("failed attempts: internal"); ok {
		t.Errorf("%v internal errors: %q", f.Value, r.Notes)
	}
}

// TestLossIsDetected checks that a write counts as lost if it now has another result, or if its job is older than its
// last acknowledged write.
func TestLossIsDetected(t *testing.T) {
	c, err := cluster.Start(t.Context(), cluster.Config{Servers: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Stop()
	w := newWriters(c, 100)
	if err := w.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.stop()
	wr := w.writers[0]
	w.write(t.Context(), wr, 0)
	if err := w.verifyJobs(t.Context()); err != nil || w.lost != 0 {
		t.Fatalf("%d lost, %v", w.lost, err)
	}
	wr.pending = []write{{number: wr.last, index: 1}} // with the wrong index
	wr.sent++
	wr.last = wr.sent // pretend that it was acknowledged
	if err := w.verifyJobs(t.Context()); err != nil || w.lost != 2 {
		t.Errorf("%d lost, want 2; %v", w.lost, err)
	}
}
