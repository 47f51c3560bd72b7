package sessions

import (
	"testing"
	"time"
)

// TestRate simulates busy and quiet nodes that respect the returned spacing.
func TestRate(t *testing.T) {
	for name, c := range map[string]struct {
		nodes    int
		wish     float64 // requests per second that each node wants to send
		from, to float64 // expected total requests per second
	}{
		"one busy node":       {1, 100, 100, 100},      // not delayed at all
		"few busy nodes":      {100, 1000, 1900, 2000}, // each node sends every batchSpacing
		"many busy nodes":     {2500, 1000, 2000, 3000},
		"too many busy nodes": {10_000, 1000, 9000, 10_000}, // each node sends every MaxSpacing
		"many quiet nodes":    {2500, 0.2, 480, 520},
	} {
		var p Rate
		now := time.Unix(0, 0)
		next := make([]time.Duration, c.nodes) // time of each node's next request
		for i := range next {
			next[i] = time.Duration(i) * time.Second / time.Duration(c.nodes)
		}
		made := 0
		const step, whole, settled = 10 * time.Millisecond, 20 * time.Second, 10 * time.Second
		for at := time.Duration(0); at < whole; at += step {
			for i := range next {
				if next[i] > at {
					continue
				}
				p.Count(now.Add(at))
				if at >= settled {
					made++
				}
				next[i] = at + max(p.Spacing(c.nodes, now.Add(at)), time.Duration(float64(time.Second)/c.wish))
			}
		}
		if rate := float64(made) / (whole - settled).Seconds(); rate < c.from || rate > c.to {
			t.Errorf("%s: %.0f requests per second, want %.0f to %.0f", name, rate, c.from, c.to)
		}
		if got := p.Spacing(c.nodes, now.Add(whole+time.Minute)); got != 0 {
			t.Errorf("%s: spacing is %s after a minute without requests", name, got)
		}
	}
}

func TestRateDelaysOnlyBursts(t *testing.T) {
	var r Rate
	now := time.Unix(0, 0)
	for range 50 {
		r.Count(now)
	}
	if got := r.Spacing(2500, now); got != 0 {
		t.Errorf("spacing after 50 requests in a quiet cluster is %s, want 0", got)
	}
	for range 450 {
		r.Count(now)
	}
	if got := r.Spacing(2500, now); got != batchSpacing {
		t.Errorf("spacing after a burst of 500 requests is %s, want %s", got, batchSpacing)
	}
}
