package clustertest

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/httpapi"
	"cube/api"
	"cube/internal/test/cubetest"
)

func TestNodeMapWakesOnPlacementAndRespectsNamespaces(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		eve := w.Granted("eve", api.RoleViewer, "shop")
		eve.Expect(200, `"Instances":[6],"JobInstances":[3]`, "GET /v1/map?job=shop:web", "")
		eve.Expect(403, "", "GET /v1/map?job=hidden:web", "")
		eve.Expect(403, "", "GET /v1/map?job=hidden:nothing", "")
		eve.Expect(404, "", "GET /v1/map?job=shop:nothing", "")

		// Requests that wait at the same time for different jobs must not get the same answer.
		root := cubetest.User{T: t, Handler: cubetest.WithCaller(cubetest.CallerNamed("root"),
			httpapi.NewHandler(w.Server.Server, hclog.NewNullLogger()))}
		request := fmt.Sprint("GET /v1/map?index=", w.Snapshot().Index())
		done := make(chan bool)
		for suffix, want := range map[string]string{"": `"Instances":[7]}`, "&job=shop:web": `"JobInstances":[3]`} {
			go func() {
				defer func() { done <- true }()
				root.Expect(200, want, request+suffix, "")
			}()
			synctest.Wait()
		}
		start := time.Now()
		w.Register(cubetest.Job("new", 1))
		<-done
		<-done
		if waited := time.Since(start); waited > time.Minute {
			t.Errorf("the placement did not wake the requests: they returned after %s", waited)
		}
	})
}
