package fsm

import (
	"fmt"
	"slices"
	"testing"

	"cube/api"
	"cube/internal/model"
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

func TestOnlyASiteThatIsDownEverywhereNeedsRepair(t *testing.T) {
	down := func(route string) api.RouteFailure {
		return api.RouteFailure{Route: route, Cause: api.OutcomeError, Percent: 100, Down: true}
	}
	for _, failures := range [][]api.RouteFailure{{down("a.test/x")}, {down("a.test"), down("a.test/x")}} {
		c := newCluster(t)
		c.nodes("n1")
		c.ok(submitRouted("site", "a.test", "a.test/x"))
		c.report(c.run("site", 1, "n1")[0], api.PhaseRunning,
			func(s *model.AllocationStatus) { s.Health = api.HealthHealthy })
		c.ok(&SetRouteFailures{"site", failures})
		c.ok(submitRouted("site", "a.test", "a.test/x", "b.test"))
		equal(t, "repair", c.m.Snapshot().Deployment("site").Repair, len(failures) == 2)
	}
}
