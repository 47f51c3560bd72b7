package loops

import (
	"math"
	"slices"
	"testing"
	"time"

	"cube/api"
)

func TestRequestsAreSummedOverEdges(t *testing.T) {
	web := func(counter uint64, elapsed, busy time.Duration) map[string]api.RequestTotal {
		return map[string]api.RequestTotal{"web": {Counter: counter, Elapsed: elapsed, Busy: busy}}
	}
	earlier := edgeReadings{"a": web(1, 100, 500), "b": web(2, 7, math.MaxInt64), "silent": nil}
	a := web(1, 110, 530) // 3 requests in flight
	for name, c := range map[string]struct {
		latest   edgeReadings
		want     float64
		complete bool
	}{
		"one edge has left":        {edgeReadings{"a": a}, 3, true},
		"two edges, one overflows": {edgeReadings{"a": a, "b": web(2, 27, math.MinInt64+9)}, 3.5, true},
		"no edges":                 {edgeReadings{}, 0, false},
		"no response":              {edgeReadings{"a": a, "b": nil}, 3, false},
		"restarted":                {edgeReadings{"a": web(9, 110, 530)}, 0, false},
		"new edge":                 {edgeReadings{"a": a, "c": web(0, 10, 10)}, 3, false},
		"responds again":           {edgeReadings{"a": a, "silent": web(3, 10, 10)}, 3, false},
		"no time has passed":       {edgeReadings{"a": web(1, 100, 530)}, 0, false},
		"the total has shrunk":     {edgeReadings{"a": web(1, 110, 400)}, 0, false},
	} {
		if got, complete := c.latest.averageSince(earlier, "web"); got != c.want || complete != c.complete {
			t.Errorf("%s: %v requests, complete = %t; want %v, %t", name, got, complete, c.want, c.complete)
		}
	}
}

func TestOnlyAuthorizedEdgesAreAsked(t *testing.T) {
	nodes := func(yield func(*api.Node, api.Resources) bool) {
		for _, n := range []*api.Node{
			{ID: "edge", Status: api.NodeReady, Edge: &api.EdgeInfo{}},
			{ID: "impostor", Status: api.NodeReady, Edge: &api.EdgeInfo{}},
			{ID: "down", Status: api.NodeDown, Edge: &api.EdgeInfo{}},
			{ID: "former edge", Status: api.NodeReady},
		} {
			if !yield(n, api.Resources{}) {
				return
			}
		}
	}
	got := trustedEdges(nodes, func(id string) bool { return id != "impostor" })
	if !slices.Equal(got, []string{"edge"}) {
		t.Errorf("asked %q, want only the ready and authorized edge", got)
	}
}
