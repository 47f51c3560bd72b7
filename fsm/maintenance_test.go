package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"cube/api"
)

func TestMaintenanceOutlastsVersions(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test", "b.test"))
	c.refused(api.CodeNotFound, &SetMaintenance{"web", api.MaintenanceRequest{Host: "c.test", On: true}})
	set := c.ok(&SetMaintenance{"web", api.MaintenanceRequest{Host: "a.test", On: true, Page: "soon"}})
	equal(t, "version of the ingress", c.m.Snapshot().Ingress().Version, set.Index)
	c.ok(&StopJob{Name: "web"})
	c.ok(submitRouted("web", "a.test"))
	if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	equal(t, "sent to edges", fmt.Sprintf("%s", c.m.Snapshot().Ingress().Maintenance), "[{web a.test soon}]")
	equal(t, "in the summary", len(c.m.Snapshot().Summary("web").Maintenance), 1)
	c.ok(&SetMaintenance{"web", api.MaintenanceRequest{Host: "a.test"}})
	equal(t, "afterwards", len(c.m.Snapshot().Ingress().Maintenance), 0)
	c.refused(api.CodeTooLarge, &SetMaintenance{"web",
		api.MaintenanceRequest{Host: "a.test", On: true, Page: strings.Repeat("x", maxPageBytes+1)}})
}

func TestRoutesWithoutInstances(t *testing.T) {
	c := newCluster(t)
	c.ok(submitRouted("web", "a.test", "b.test"))
	c.ok(&ScaleJob{Name: "web", Count: 0})
	equal(t, "scaled to zero", c.m.Snapshot().Ingress().Routes[0].ScaledToZero, true)
	c.ok(&StopJob{Name: "web"})
	equal(t, "stopped routes", len(c.m.Snapshot().StoppedRoutes()), 2)
	c.ok(submitRouted("blog", "a.test"))
	equal(t, "after another job took a route", len(c.m.Snapshot().StoppedRoutes()), 1)
}

func TestRoutePasswordNeedsItsSecret(t *testing.T) {
	c := newCluster(t)
	submit := submitRouted("web", "a.test")
	submit.Jobs[0].Tasks[0].Routes[0].Password = api.SecretPlaceholder("site")
	c.refusedSaying(api.CodeInvalid, "cube secret set site", submit)
	c.ok(&SetSecret{Name: "site", Sealed: []byte("1")})
	c.ok(submit)
	c.ok(&SetSecret{Name: "site", Sealed: []byte("2")})
	equal(t, "version after a new password", c.m.Snapshot().Job("web").Version, 1)
	c.refused(api.CodeConflict, &DeleteSecret{Name: "site"})
}
