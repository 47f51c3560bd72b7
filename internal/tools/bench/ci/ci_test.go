package ci

import (
	"strings"
	"testing"

	"cube/internal/tools/bench/result"
)

// TestLimits checks that each limit has a reason and is about twice the measured value.
func TestLimits(t *testing.T) {
	limits, err := Limits()
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, b := range limits {
		if b.Metric == "" || len(b.Reason) < 20 || seen[b.Metric] {
			t.Errorf("%+v: no name, no reason, or a duplicate", b)
		}
		seen[b.Metric] = true
		if b.Measured <= 0 || b.AtMost <= b.Measured || b.AtMost > 2.5*b.Measured {
			t.Errorf("%s: measured %g, limit %g; the limit should be higher, and at most about twice as much",
				b.Metric, b.Measured, b.AtMost)
		}
	}
	if len(limits) == 0 {
		t.Error("there are no limits")
	}
}

// TestCheckLimits checks that the error names the metric, its value and the reason for its limit.
func TestCheckLimits(t *testing.T) {
	limits, err := Limits()
	if err != nil {
		t.Fatal(err)
	}
	r := result.New("ci")
	for _, b := range limits {
		r.Add(b.Metric, b.AtMost, b.Unit)
	}
	if err := CheckLimits(r); err != nil {
		t.Errorf("metrics at their limits: %v", err)
	}
	r = result.New("ci")
	for i, b := range limits {
		v := b.Measured
		if i == 1 {
			v = 10 * b.AtMost
		}
		r.Add(b.Metric, v, b.Unit)
	}
	err = CheckLimits(r)
	if err == nil || !strings.Contains(err.Error(), "1 metrics") || !strings.Contains(err.Error(), limits[1].Metric) ||
		!strings.Contains(err.Error(), limits[1].Reason) {
		t.Errorf("got %v", err)
	}
}

func TestMetric(t *testing.T) {
	const text = "goos: linux\nBenchmarkA-2   \t 3\t 100 ns/op\t 47.92 B/placement\t 12 allocs/op\nBenchmarkAB \t " +
		"3\t 5 allocs/op\n"
	for _, c := range []struct {
		benchmark, unit string
		want            float64
	}{{"BenchmarkA", "allocs/op", 12}, {"BenchmarkA", "B/placement", 47.92}, {"BenchmarkAB", "allocs/op", 5}} {
		if got, err := parseMetric(text, c.benchmark, c.unit); err != nil || got != c.want {
			t.Errorf("%s of %s: %g, %v", c.unit, c.benchmark, got, err)
		}
	}
	if _, err := parseMetric(text, "BenchmarkC", "allocs/op"); err == nil {
		t.Error("found a benchmark that did not run")
	}
}

// TestReference checks that the workload is large enough for the kernel to measure its CPU time.
func TestReference(t *testing.T) {
	d, err := runReference()
	if err != nil || d <= 0 {
		t.Errorf("%s, %v", d, err)
	}
	t.Logf("the reference takes %s", d)
}
