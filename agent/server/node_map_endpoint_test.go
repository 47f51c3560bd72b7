package server

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/httpapi"
	"cube/api"
)

func TestNodeMapWakesOnPlacementAndRespectsNamespaces(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		eve := w.granted("eve", api.RoleViewer, "shop")
		eve.expect(200, `"Instances":[6],"JobInstances":[3]`, "GET /v1/map?job=shop:web", "")
		eve.expect(403, "", "GET /v1/map?job=hidden:web", "")
		eve.expect(403, "", "GET /v1/map?job=hidden:nothing", "")
		eve.expect(404, "", "GET /v1/map?job=shop:nothing", "")

		// Requests that wait at the same time for different jobs must not get the same answer.
		root := apiUser{t, withCaller(callerNamed("root"),
			httpapi.NewHandler(w.Server, w.Server, hclog.NewNullLogger()))}
		request := fmt.Sprint("GET /v1/map?index=", w.Snapshot().Index())
		done := make(chan bool)
		for suffix, want := range map[string]string{"": `"Instances":[7]}`, "&job=shop:web": `"JobInstances":[3]`} {
			go func() {
				defer func() { done <- true }()
				root.expect(200, want, request+suffix, "")
			}()
			synctest.Wait()
		}
		start := time.Now()
		w.register(job("new", 1))
		<-done
		<-done
		if waited := time.Since(start); waited > time.Minute {
			t.Errorf("the placement did not wake the requests: they returned after %s", waited)
		}
	})
}
