package clustertest

import (
	"strings"
	"testing"

	"cube/api"
	"cube/internal/test/cubetest"
)

// An editor sends these requests whenever the user pauses.
func TestEditingIsNotAudited(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		eve := w.Granted("eve", api.RoleDeveloper, "shop")
		before := w.Snapshot().AuditTail().Head
		for source, status := range map[string]int{`task "shop:a" { image = "x" }`: 200, `task "shop:a" {`: 400} {
			for _, route := range []string{"variables", "validate", "plan", "fmt"} {
				eve.Expect(status, "", "POST /v1/"+route, api.TaskFile{Source: source})
			}
		}
		if after := w.Snapshot().AuditTail().Head; after != before || w.RefusalCount() != 0 {
			t.Errorf("the audit log grew from %+v to %+v, with %d refusals", before, after, w.RefusalCount())
		}
		eve.Expect(413, "must not exceed", "POST /v1/fmt",
			api.TaskFile{Source: strings.Repeat(" ", api.MaxSourceBytes+1)})
	})
}

func TestPlanWarnsAboutManualScaling(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.Granted("ada", api.RoleDeveloper, "shop").Expect(200, "", "POST /v1/jobs/shop:web/scale", `{"Count": 5}`)
		root := w.As("root")
		root.Expect(200, `"Summary":"ada manually scaled web from 3 to 5. This file sets the count to 3"`,
			"POST /v1/plan", api.Submission{Job: cubetest.TenantJob("shop:web", 3)})
		plan := root.Expect(200, `"Summary":"version 2"`, "POST /v1/plan",
			api.Submission{Job: cubetest.TenantJob("shop:web", 5)})
		if strings.Contains(plan, "Warnings") {
			t.Errorf("a file with the scaled count got a warning: %s", plan)
		}
	})
}

// An editor only needs the newest version, and each version contains a whole file.
func TestVersionsCanBeLimited(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.Register(cubetest.TenantJob("shop:web", 1, "shop-data"))
		root := w.As("root")
		root.Expect(200, `"Version":1,`, "GET /v1/jobs/shop:web/versions", "")
		newest := root.Expect(200, `"Version":2,`, "GET /v1/jobs/shop:web/versions?limit=1", "")
		if strings.Contains(newest, `"Version":1,`) {
			t.Errorf("got more than one version: %s", newest)
		}
	})
}
