package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/httpapi"
	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func rawExecJob(name string, count int) *api.Job {
	j := cubetest.TenantJob(name, count)
	j.Tasks[0].Driver, j.Tasks[0].Image, j.Tasks[0].Command = "raw_exec", "", "sh"
	return j
}

// harmlessActions are not plain reads, but neither change nor enter a namespace.
var harmlessActions = []string{
	"job.validate", "job.format", "job.variables", "cluster.simulate", "rebalance.plan", "access.login",
	"access.logout", "access.code", "access.sign-in", "access.sso.start", "access.sso.finish", "access.sso.exchange",
}

// requestInShop is like requestFor, but also reaches the routes that need an image or a waiting import.
func requestInShop(w cubetest.Tenants, r httpapi.Route, move api.VolumeMove) (request string, body any) {
	request, body, _ = requestFor(w, r, "shop")
	switch r.Action {
	case "image.upload", "image.push", "image.delete":
		if strings.HasPrefix(request, "PUT") {
			request += "?namespace=shop&size=1"
		}
		body = `{"Namespace": "shop"}`
	case "volume.upload":
		request = strings.Replace(r.Pattern, "{id}", move.ID, 1)
	case "volume.move.cancel":
		request = strings.Replace(r.Pattern, "{name}", move.Volume.Name, 1)
	case "instance.exec": // The agent turns the WebSocket into this request.
		request = strings.Replace(request, "GET", "POST", 1)
	}
	return request, body
}

// TestNoRouteChangesANamespaceWithHostAccess aims every route at an ordinary job beside one with host access. Unless
// the route only reads or is listed as harmless, no other answer than the refusal will do.
func TestNoRouteChangesANamespaceWithHostAccess(t *testing.T) {
	withoutHost := slices.DeleteFunc(api.AccessRoles(), func(r api.AccessRole) bool { return r.Has(api.CapHost) })
	reads := []api.Capability{"", api.CapRead, api.CapLogs, api.CapSecretUse}
	for _, scope := range []string{"shop", api.AllNamespaces} {
		cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
			eve := w.Granted("eve", api.RoleAdmin, "hidden") // Having host elsewhere doesn't help.
			for _, role := range withoutHost {
				w.Granted("eve", role, scope)
			}
			eve.Expect(200, "", "POST /v1/jobs",
				cubetest.TaskWith("shop:site", "web", "port \"http\" {}\nroute \"shop.test\" { tls = \"auto\" }"))
			var move api.VolumeMove
			answer := eve.Expect(200, "", "POST /v1/volumes/rows_new_shop/import", "{}")
			if err := json.Unmarshal([]byte(answer), &move); err != nil {
				t.Fatal(err)
			}
			w.Register(rawExecJob("shop:raw", 0))

			for _, r := range httpapi.Routes() {
				if slices.Contains(harmlessActions, r.Action) || r.Pattern == httpapi.RouteReload.Pattern {
					continue // The agent serves the latter, to administrators.
				}
				want := "namespace shop has host access"
				if !slices.ContainsFunc(withoutHost, func(role api.AccessRole) bool { return role.Has(r.Capability) }) {
					want = fmt.Sprintf(`\"%s\" capability`, r.Capability)
				}
				request, body := requestInShop(w, r, move)
				before := w.Snapshot().AuditTail().Head
				status, text := eve.Send(request, body)
				switch {
				case w.Snapshot().AuditTail().Head != before:
					t.Errorf("in %q, %s has changed or entered something: %d %.200s", scope, request, status, text)
				case strings.HasPrefix(r.Pattern, "GET") && slices.Contains(reads, r.Capability):
					if strings.Contains(text, "shop has host access") {
						t.Errorf("in %q, %s only reads, but got %.200s", scope, request, text)
					}
				case status != 403 || !strings.Contains(text, want):
					t.Errorf("in %q, %s: got %d %.200s, want 403 with %q. Cover a new route in requestInShop", scope,
						request, status, text, want)
				}
			}
		})
	}
}

func TestHostAccessLocksOutUntilThePurge(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		eve, bob := w.Granted("eve", api.RoleDeveloper, api.AllNamespaces), w.Granted("bob", api.RoleOperator, "shop")
		const locked = "namespace shop has host access, so eve needs"
		writer := api.Submission{Job: usingVolume("shop-data_web")}
		raw := api.Submission{Job: rawExecJob("shop:raw", 0)}
		eve.Expect(403, "uses the raw_exec driver", "POST /v1/jobs", raw)
		bob.Expect(200, "", "POST /v1/jobs", raw)
		eve.Expect(403, "cube access grant eve operator -namespace shop", "POST /v1/jobs", writer)
		eve.Expect(200, `"HostJobs":["shop:raw"]`, "GET /v1/namespaces/shop", "")
		eve.Expect(200, `"shop":["read","logs","secret-use"]`, "GET /v1/access/whoami", "")
		eve.Expect(200, locked, "GET /v1/access/why?who=eve&capability=run&namespace=shop", "")
		w.Granted("ann", api.RoleDeveloper, "hidden").Expect(403, `\"run\" capability`, "POST /v1/jobs", writer)

		other := cubetest.TenantJob("hidden:other", 0)
		eve.Expect(200, "", "POST /v1/jobs", api.Submission{Job: other})
		eve.Expect(200, "", "POST /v1/volumes/rows_new_hidden/import", "{}")
		eve.Expect(200, "", "POST /v1/volumes/rows_new_hidden/move/cancel", "{}")
		eve.Expect(403, locked, "POST /v1/jobs", api.Submission{Job: other, From: "shop"})
		other.Priority = 100 // It could preempt the jobs in shop.
		eve.Expect(403, "priority above 50", "POST /v1/jobs", api.Submission{Job: other})

		bob.Expect(200, "", "POST /v1/jobs", api.Submission{Job: cubetest.TenantJob("shop:raw", 0)})
		bob.Expect(200, "", "POST /v1/jobs/shop:raw/stop", "")
		eve.Expect(403, locked, "POST /v1/jobs", writer)
		bob.Expect(200, "", "POST /v1/jobs/shop:raw/purge", "")
		eve.Expect(200, "", "POST /v1/jobs", writer)
	})
}

func TestHostAccessEndsEarlierRequests(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.Granted("eve", api.RoleDeveloper, "shop")
		eve := cubetest.CallerNamed("eve")
		ended := make(chan api.Capability, 2)
		for _, c := range []api.Capability{api.CapExec, api.CapLogs} {
			stream := httpapi.Guard(httpapi.AuthorityOf(w.Server.Server),
				httpapi.Route{Capability: c, Scope: httpapi.ScopeFiltered},
				http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					select {
					case <-r.Context().Done():
						ended <- c
					case <-t.Context().Done():
					}
				}))
			go cubetest.User{T: t, Handler: cubetest.WithCaller(eve, stream)}.Send("GET /", "")
		}
		time.Sleep(time.Second)
		earlier := api.WriteMeta{Permissions: w.Access.Permissions(eve)}
		w.Register(rawExecJob("shop:raw", 0))

		_, err := w.Jobs.StopJob(context.Background(), "shop:raw", api.StopRequest{}, earlier)
		cubetest.WantCode(t, err, api.CodeBusy)
		time.Sleep(time.Second)
		if len(ended) != 1 || <-ended != api.CapExec {
			t.Error("the exec session should have ended, and the logs should go on")
		}
	})
}

func TestLockingOutNeedsAnAdministratorsConsent(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		root, bob := m.As("root"), m.Granted("bob", api.RoleOperator, "shop")
		m.Granted("bob", api.RoleDeveloper, "shop")
		m.Granted("vic", api.RoleViewer, api.AllNamespaces)
		m.Granted("eve", api.RoleCI, "shop").Expect(200, "", "POST /v1/jobs",
			cubetest.TaskWith("shop:boss", "x", `api { role = "ci" }`))
		root.Expect(200, "", "POST /v1/access/invitations",
			api.TokenRequest{Name: "ann", Role: api.RoleDeveloper, Namespace: "shop"})
		root.Expect(200, "", "POST /v1/jobs", api.Submission{Job: rawExecJob("ops:raw", 0)})

		sub := api.Submission{Job: rawExecJob("shop:raw", 0), AcceptHostAccess: []string{"shop:raw", "ops"}}
		root.Expect(409, "so ann, eve, task:shop:boss could no longer", "POST /v1/jobs", sub)
		root.Expect(409, "beside it: shop:boss). Give the job a namespace of its own", "POST /v1/jobs", sub)
		root.Expect(200, "-accept-host-access shop.", "POST /v1/plan", sub)
		sub.AcceptHostAccess = []string{"shop"}
		bob.Expect(403, "ask an administrator", "POST /v1/jobs", sub)
		root.Expect(200, "", "POST /v1/jobs", sub)
		bob.Expect(200, "", "POST /v1/jobs", api.Submission{Job: rawExecJob("shop:second", 0)})
	})
}

func TestProjectAsksForEachNewHostAccess(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		root := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1")).As("root")
		long := strings.Repeat("/directory", 30)
		for _, step := range []struct{ project, path, asks string }{
			{"app", "/etc/localtime:/etc/localtime:ro", ""},
			{"app", "/srv:/srv", "host_paths /srv:/srv for web"},
			{"app", "/srv:/srv", ""},
			{"app", "/srv:/srv:ro", ""},
			{"app", "/srv:/srv", "-accept-host-access app"},
			{"other", "/srv:/srv", "-accept-host-access other"},
			{"third", long + "/a:/a:ro", "new host access"},
			{"third", long + "/b:/a:ro", "new host access"},
		} {
			j := cubetest.TenantJob(step.project, 0)
			j.AutoVolumes = true
			j.Tasks[0].Config = map[string]any{"host_paths": []string{step.path}}
			sub := api.Submission{Job: j}
			if step.asks != "" {
				root.Expect(409, step.asks, "POST /v1/jobs", sub)
				sub.AcceptHostAccess = []string{step.project}
			}
			root.Expect(200, "", "POST /v1/jobs", sub)
		}
	})
}

func TestOwnVolumesOfAJobWithAHostVolumeNeedHost(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		eve, bob := w.Granted("eve", api.RoleDeveloper, "shop"), w.Granted("bob", api.RoleOperator, "shop")
		writer := api.Submission{Job: usingVolume("scripts_cron")}
		writer.Job.Tasks[0].Count = 0
		cron := api.Submission{Job: cubetest.TenantJob("shop:cron", 0, "scripts", "etc", "copied")}
		cron.Job.Tasks[0].Volumes[2].Source = "shop-data_web"
		bob.Expect(200, "", "POST /v1/jobs", api.Submission{Job: cubetest.TenantJob("shop:cron", 0, "scripts")})
		eve.Expect(200, "", "POST /v1/jobs", writer)
		bob.Expect(409, "can write to its volume scripts_cron_shop", "POST /v1/jobs", cron)
		bob.Expect(200, "", "POST /v1/jobs/shop:db/stop", "")
		bob.Expect(200, "", "POST /v1/jobs/shop:db/purge", "")
		bob.Expect(200, "", "POST /v1/jobs", cron)

		const refusal = "uses the host volume etc"
		eve.Expect(403, refusal, "POST /v1/jobs", writer)
		eve.Expect(403, refusal, "POST /v1/volumes/scripts_cron_shop/import", "{}")
		eve.Expect(403, refusal, "POST /v1/volumes/shop-data/handover", api.VolumeHandover{To: "cron"})
		eve.Expect(200, "", "POST /v1/jobs", api.Submission{Job: usingVolume("shop-data_web")})
	})
}

func TestJobsFromBeforeHostAccess(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1"))
		root := m.As("root")
		left := api.Submission{Job: cubetest.TenantJob("shop:left", 0, "data")}
		m.Granted("eve", api.RoleCI, "shop").Expect(200, "", "POST /v1/jobs", left)
		m.Granted("eve", api.RoleOperator, "shop") // Nobody would be locked out now.
		root.Expect(409, "capability: shop:left", "POST /v1/jobs", api.Submission{Job: rawExecJob("shop:raw", 0)})

		sub := api.Submission{Job: usingVolume("data_left"), AcceptHostAccess: []string{"shop"}}
		sub.Job.Tasks[0].Config = map[string]any{"privileged": true}
		root.Expect(409, "can write to its volume data_left_shop", "POST /v1/jobs", sub)
		root.Expect(200, "", "POST /v1/jobs/shop:left/stop", "")
		root.Expect(200, "", "POST /v1/jobs", left)
		root.Expect(200, "", "POST /v1/jobs", sub)
	})
}

func TestRevertToAHostVolumeWithACreatedNamesake(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.Register(cubetest.TenantJob("shop:etc", 0, "etc"))
		w.Register(cubetest.TenantJob("shop:etc", 0))
		n := w.Cluster.FakeNode(2)
		n.Row.Volumes = []api.NodeVolume{
			{Name: "etc", Path: "/c", Made: &api.VolumeOrigin{}, Namespaces: api.NamespaceList{"shop"}},
		}
		n.Connect(w.Server)
		n.Register(w.Server)
		w.Granted("eve", api.RoleCI, "shop").Expect(403, "uses the host volume etc", "POST /v1/jobs/shop:etc/revert",
			api.RevertRequest{To: "1"})
	})
}
