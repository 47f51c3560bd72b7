package fsm

import "testing"

func TestIngressOnlyChangesWithRoutes(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test"))
	before := c.m.Snapshot()
	update := submitRouted("web", "a.test")
	update.Jobs[0].Tasks[0].Image = "v2"
	c.ok(update)
	c.ok(&ScaleJob{Name: "web", Count: 7})
	c.ok(submitRouted("db"))
	equal(t, "version", c.m.Snapshot().Ingress().Version, before.Ingress().Version)
	stopped := c.ok(&StopJob{Name: "web"})
	equal(t, "version after a stop", c.m.Snapshot().Ingress().Version, stopped.Index)
	equal(t, "routes after a stop", len(c.m.Snapshot().Ingress().Routes), 0)
	equal(t, "routes in the old snapshot", len(before.Ingress().Routes), 1)
}
