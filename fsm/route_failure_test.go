package fsm

import (
	"fmt"
	"slices"
	"testing"

	"cube/api"
)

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

func TestRoutesThatAreOffOnPurposeDoNotFail(t *testing.T) {
	fail := &SetRouteFailures{"site", []api.RouteFailure{{Route: "a.test", Cause: api.OutcomeError, Percent: 100}}}
	for _, off := range []Body{&StopJob{Name: "site"}, &ScaleJob{Name: "site"}, submitRouted("site", "b.test"),
		&SetMaintenance{"site", api.MaintenanceRequest{Host: "a.test", On: true}}} {
		c := newCluster(t)
		c.ok(submitRouted("site", "a.test"))
		c.ok(fail)
		equal(t, "failures", len(c.m.Snapshot().RouteFailures("site")), 1)
		for _, b := range []Body{off, fail} {
			c.ok(b)
			equal(t, fmt.Sprintf("failures after %T", off), len(c.m.Snapshot().RouteFailures("site")), 0)
		}
	}
}
