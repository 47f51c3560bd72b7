package clustertest

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
)

// routedFile returns a task file that has the given block on line 4.
func routedFile(name, block string) api.Submission {
	return api.Submission{FileName: "f.hcl",
		Source: fmt.Sprintf("task %q {\nimage = \"x\"\nport \"http\" { to = 80 }\n%s {}\n}\n", name, block)}
}

func TestAttackRoutesOfOtherNamespaces(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		const submit = "POST /v1/jobs"
		root, eve := w.As("root"), w.Granted("eve", api.RoleDeveloper, "shop")
		stolen := routedFile("shop:site", `route "A.test/login"`)
		eve.Expect(200, "", submit, stolen)
		eve.Expect(200, "", submit, routedFile("shop:site", `route "b.test"`))
		root.Expect(200, "", submit, routedFile("hidden:site", `route "a.test"`))

		seen := eve.Expect(409, "another namespace", "POST /v1/jobs/shop:site/revert", api.RevertRequest{To: "1"})
		seen += eve.Expect(409, "another namespace", "POST /v1/jobs/shop:site/revert/plan", api.RevertRequest{To: "1"})
		for _, request := range []string{submit, "POST /v1/plan", "POST /v1/validate"} {
			root.Expect(409, `f.hcl:4:1: job \"hidden:site\"`, request, stolen)
			seen += eve.Expect(409, "f.hcl:4:1: host a.test is already used by another namespace", request, stolen)
		}
		seen += eve.Expect(200, "no edge node", "GET /v1/routes", "")
		seen += eve.Expect(200, "site.shop.ns.cube.internal", "GET /v1/services", "")
		if strings.Contains(seen, "hidden") {
			t.Errorf("the other namespace was revealed: %s", seen)
		}

		bob := w.Granted("bob", api.RoleOperator, "shop")
		for _, block := range []string{`route "*.c.test"`, `expose "25"`} {
			eve.Expect(403, "f.hcl:4:1", submit, routedFile("shop:site", block))
			bob.Expect(200, "", submit, routedFile("shop:site", block))
			bob.Expect(200, "", submit, routedFile("shop:site", `route "b.test"`))
			eve.Expect(403, "operator", "POST /v1/jobs/shop:site/revert", api.RevertRequest{To: "previous"})
		}
		root.Expect(200, "", "POST /v1/namespaces/shop/quota", `{"Hosts": ["b.test"]}`)
		bob.Expect(403, "f.hcl:4:1: namespace shop may not use", submit, routedFile("shop:site", `route "d.test"`))
	})
}

func TestServiceStatusExplainsTraffic(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root := w.As("root")
		root.Expect(200, "", "POST /v1/jobs", routedFile("site", "count = 2\nroute \"a.test\""))
		w.Until("placed", func(s *fsm.Snapshot) bool { return s.Summary("site").Counts.Queued == 0 })
		for seq, step := range []struct {
			health [2]api.HealthStatus
			want   string
		}{
			{[2]api.HealthStatus{}, "false not healthy yet, false not healthy yet, waiting for"},
			{[2]api.HealthStatus{api.HealthHealthy, api.HealthUnhealthy}, "true , false unhealthy, ."},
			{[2]api.HealthStatus{api.HealthUnhealthy, api.HealthUnhealthy},
				"true unhealthy, true unhealthy, all instances are unhealthy"},
		} {
			report := &rpc.Report{Node: w.Node.Row.ID, Incarnation: w.Node.Row.Incarnation}
			for row := range w.Snapshot().JobRows("site") {
				report.Statuses = append(report.Statuses, model.AllocationStatus{ID: row.ID, Seq: uint64(seq + 1),
					Phase: api.PhaseRunning, Health: step.health[row.Slot]})
			}
			if _, err := w.Dispatcher.Report(t.Context(), report); err != nil {
				t.Fatal(err)
			}
			services, _, err := w.Ingress.JobServices(cubetest.AsOwner(), "site", api.Query{})
			if err != nil {
				t.Fatal(err)
			}
			var got string
			for _, in := range services[0].Instances {
				got += fmt.Sprintf("%v %s, ", in.InUse, in.Reason)
			}
			got += services[0].Problem + "."
			if !strings.HasPrefix(got, step.want) {
				t.Errorf("got %q, want %q", got, step.want)
			}
		}
	})
}

func TestRevertKeepsRestrictionsUnlessTold(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		const revert = "POST /v1/jobs/shop:site/revert"
		root, file := w.As("root"), routedFile("shop:site", `route "a.test"`)
		root.Expect(200, "", "POST /v1/jobs", file)
		file.Source = strings.Replace(file.Source, "{}", `{ from = ["10.0.0.0/8"] }`, 1)
		root.Expect(200, "", "POST /v1/jobs", file)
		root.Expect(200, "-drop-restrictions", revert, api.RevertRequest{To: "1"})
		root.Expect(200, "a.test loses", revert, api.RevertRequest{To: "1", DropRestrictions: true})
		if seen := root.Expect(200, "", revert, api.RevertRequest{To: "2"}); strings.Contains(seen, "Warnings") {
			t.Errorf("restoring the restriction warns: %s", seen)
		}
	})
}
