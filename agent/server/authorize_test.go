package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/httpapi"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/fsm/deployment"
	"cube/internal/model"
	"cube/internal/test/cubetest"
)

var execBody = api.ExecRequest{Command: []string{"sh"}}

// requestFor returns a request for the given route. If the route takes an object, the request uses one from the given
// namespace.
func requestFor(w cubetest.Tenants, r httpapi.Route, namespace string) (request string, body any, namespaced bool) {
	name := namespace + ":web"
	a := w.InstanceOf(name)
	request = strings.NewReplacer("allocations/{id}", "allocations/"+a.ID, "deployments/{id}", "deployments/"+name,
		"evaluations/{id}", "evaluations/"+a.Evaluation, "volumes/{name}", "volumes/"+namespace+"-data",
		"namespaces/{name}", "namespaces/"+namespace, "{name}/renew", namespace+".test/renew", "{name}", name,
		"/usage", "/usage?job="+name).Replace(r.Pattern)
	namespaced = request != r.Pattern
	body = "{}"
	switch r.Action {
	case "job.submit", "job.plan":
		if r.Scope == httpapi.ScopeName { // the plan of a revert
			break
		}
		return request, api.Submission{Job: cubetest.TenantJob(namespace+":new", 0)}, true
	case "secret.set.batch":
		return request, api.SecretBatch{Values: map[string][]byte{namespace + ":new": {1}}}, true
	case "volume.create":
		return request, api.VolumeOrder{Name: "new", Namespace: namespace}, true
	case "volume.backup.now", "volume.backup.verify", "volume.backup.get", "volume.backup.rehearse", "volume.restore":
		request = strings.Replace(request, "volumes/", "volumes/"+namespace+":", 1) // Backups belong to a namespace.
	case "volume.handover":
		body = api.VolumeHandover{To: "other"}
	case "volume.move":
		body = api.VolumeMoveRequest{To: "node-1", From: "node-1"}
	case "instance.exec":
		body = execBody
	}
	return strings.Replace(request, "{id}", "node-1", 1), body, namespaced
}

// TestAttackEveryRouteWithEveryRole sends each request twice: for an object in the caller's namespace and for one in
// another namespace.
func TestAttackEveryRouteWithEveryRole(t *testing.T) {
	for _, role := range append(api.AccessRoles(), "") {
		for _, scope := range []string{"shop", api.AllNamespaces} {
			cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
				u := w.As("eve")
				if role != "" {
					w.Granted("eve", role, scope)
				}
				denied := 0
				for _, r := range httpapi.Routes() {
					if r.Pattern == httpapi.RouteMetrics.Pattern || r.Pattern == httpapi.RouteMetricsTargets.Pattern ||
						r.Pattern == httpapi.RouteExecWebSocket.Pattern ||
						r.Pattern == httpapi.RouteReload.Pattern {
						continue // served by the agent
					}
					for _, namespace := range []string{"hidden", "shop"} {
						request, body, namespaced := requestFor(w, r, namespace)
						foreign := scope == "shop" &&
							(r.Scope == httpapi.ScopeCluster || (namespaced && namespace != scope))
						allowed := r.Scope == httpapi.ScopeCaller || (role.Has(r.Capability) && !foreign)
						before := w.Snapshot().AuditTail().Head
						status, text := u.Send(request, body)
						if status == 403 || (r.Public && status == 401) {
							denied++
						}
						refused := status == 403 && strings.Contains(text, "cube access grant eve ")
						// Objects that are looked up by ID appear not to exist.
						unseen := foreign && r.Scope == httpapi.ScopeFiltered &&
							(status == 404 || strings.Contains(text, "is not being moved"))
						if allowed == (refused || unseen) || status == 500 ||
							(!allowed && w.Snapshot().AuditTail().Head != before) {
							t.Errorf("%s in %q: %s: allowed is %v, got %d %.200s", role, scope, request, allowed,
								status,
								text)
						}
					}
				}
				if got := w.RefusalCount(); got != denied {
					t.Errorf("%s in %q: %d of %d refusals were audited", role, scope, got, denied)
				}
			})
		}
	}
}

// TestAttackReadingOtherNamespaces searches all responses for the names and IDs of another namespace.
func TestAttackReadingOtherNamespaces(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		u := w.Granted("eve", api.RoleAdmin, "shop")
		w.Deploy(cubetest.TenantJob("hidden:host", 1, "etc"))
		w.As("root").Expect(200, "", "PUT /v1/secrets/hidden:db", "password")
		big := func(name string, priority int, cpu int64) *api.Job {
			j := cubetest.TenantJob(name, 1)
			j.Priority, j.Tasks[0].Resources.CPU = priority, cpu
			return j
		}
		w.Register(big("hidden:blocked", 50, 64_000))
		search := func(request string, body any) string {
			t.Helper()
			_, text := u.Send(request, body)
			secrets := []string{"hidden"}
			for _, a := range view.AllocationsOfJob(w.Snapshot(), "hidden:web") {
				secrets = append(secrets, a.ID, a.Evaluation)
			}
			for _, secret := range secrets {
				if at := strings.Index(text, secret); at >= 0 {
					t.Errorf("%s reveals %.200s", request, text[max(0, at-100):])
				}
			}
			return text
		}
		searchAll := func() {
			t.Helper()
			time.Sleep(time.Second)
			for _, r := range httpapi.Routes() {
				if request, body, _ := requestFor(w, r, "shop"); strings.HasPrefix(request, "GET") {
					search(request, body)
				}
			}
			search("GET /v1/usage?node=node-1", "")
			for digit := range 16 {
				for _, path := range []string{"allocations/", "allocations?prefix=", "evaluations/",
					"evaluations?prefix=", "usage?allocation="} {
					search(fmt.Sprintf("GET /v1/%s%x", path, digit), "")
				}
			}
		}
		searchAll()
		urgent := big("shop:urgent", 70, 3900)
		if plan := search("POST /v1/plan", api.Submission{Job: urgent}); !strings.Contains(plan, model.HiddenName) {
			t.Errorf("the plan preempts nothing in the other namespace: %s", plan)
		}
		w.Register(big("hidden:urgent", 90, 4000))
		searchAll()
		u.Expect(200, "preempted by job "+model.HiddenName, "GET /v1/jobs/shop:web", "")
		w.As("root").Expect(200, "", "POST /v1/nodes/node-1/drain", "{}")
		searchAll()
		u.Expect(200, "other namespaces", "GET /v1/nodes/node-1/drain", "")
		u.Expect(403, "", "GET /v1/events?job=hidden:web", "")
		u.Expect(403, "", "GET /v1/jobs/hidden:nothing", "")
	})
}

func TestAttackSharedRead(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.Granted("eve", api.RoleViewer, "shop")
		w.Granted("bob", api.RoleViewer, "hidden")
		h := httpapi.NewHandler(w.Server.Server, hclog.NewNullLogger())
		request := fmt.Sprint("GET /v1/jobs?index=", w.Snapshot().Index())
		done := make(chan bool)
		for _, name := range []string{"root", "eve", "bob"} {
			go func() {
				_, text := cubetest.User{T: t,
					Handler: cubetest.WithCaller(cubetest.CallerNamed(name), h)}.Send(request, "")
				if strings.Contains(text, "hidden:") == (name == "eve") ||
					strings.Contains(text, "shop:") == (name == "bob") {
					t.Errorf("%s got %s", name, text)
				}
				done <- true
			}()
			synctest.Wait()
		}
		w.Register(cubetest.Job("new", 0))
		for range 3 {
			<-done
		}
	})
}

func TestAttackNamespacePrefix(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		u := w.Granted("eve", api.RoleDeveloper, "sho")
		for name, status := range map[string]int{"shop:web": 403, "web": 403, "default:web": 403, "sho": 403,
			"sho:": 400, ":web": 400, "sho:shop:web": 400} {
			u.Expect(status, "", "POST /v1/jobs/"+name+"/stop", "")
			u.Expect(status, "", "POST /v1/jobs", api.Submission{Job: cubetest.TenantJob(name, 1)})
		}
		for _, name := range []string{"shop%3Aweb", "shop%253Aweb"} {
			u.Expect(403, "", "GET /v1/jobs/"+name, "")
		}
		both := "task \"a\" {\n image = \"x\"\n}\ntask \"b\" {\n image = \"x\"\n namespace = \"shop\"\n}\n"
		u.Expect(403, "shop:b", "POST /v1/jobs", api.Submission{Source: both, Namespace: "sho"})
		u.Expect(200, "[]", "GET /v1/jobs", "")

		// The capabilities of one grant must not combine with the namespace of another.
		w.Granted("eve", api.RoleViewer, "shop")
		site := "task \"site\" {\nimage = \"web\"\nport \"http\" {}\nroute \"shop.test\" {\ntls = \"auto\"\n}\n}\n"
		w.As("root").Expect(200, "", "POST /v1/jobs", api.Submission{Source: site, Namespace: "shop"})
		for _, r := range httpapi.Routes() {
			request, body, namespaced := requestFor(w, r, "shop")
			if namespaced && !api.RoleViewer.Has(r.Capability) && r.Action != "volume.move.cancel" &&
				r.Pattern != httpapi.RouteExecWebSocket.Pattern {
				u.Expect(403, "", request, body)
			}
		}
	})
}

func TestAttackHostVolume(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		developer, operator := w.Granted("eve", api.RoleDeveloper, "shop"), w.Granted("bob", api.RoleOperator, "shop")
		const needsHost = "cube access grant eve operator -namespace shop"
		j := cubetest.TenantJob("shop:etc", 1, "etc")
		developer.Expect(403, needsHost, "POST /v1/jobs", api.Submission{Job: j})
		w.Deploy(j)
		exec, path := "POST /v1/allocations/"+w.InstanceOf(j.Name).ID+"/exec", "POST /v1/jobs/"+j.Name
		developer.Expect(403, needsHost, exec, execBody)
		developer.Expect(403, needsHost, path+"/dispatch", "{}")
		operator.Expect(409, "fake node", exec, execBody)

		harmless := api.Submission{Job: cubetest.TenantJob(j.Name, 1)}
		developer.Expect(403, needsHost, "POST /v1/jobs", harmless)
		operator.Expect(200, "", "POST /v1/jobs", harmless)
		developer.Expect(403, needsHost, exec, execBody) // the old instance is still running
		developer.Expect(403, needsHost, path+"/revert", api.RevertRequest{To: "1"})
		developer.Expect(403, needsHost, path+"/revert", api.RevertRequest{To: "previous"})
		developer.Expect(200, "", path+"/revert", api.RevertRequest{To: "2"})
		operator.Expect(200, "", path+"/revert", api.RevertRequest{To: "1"})
		for volume, status := range map[string]int{"shop-data_web": 200, "hidden-data": 403, "not-yet": 403} {
			reader := cubetest.TenantJob("shop:db", 1, "data")
			reader.Tasks[0].Volumes[0].Source = volume
			reader.Tasks[0].Volumes[0].Access = api.AccessMultiReader
			developer.Expect(status, "", "POST /v1/jobs", api.Submission{Job: reader})
		}
		developer.Expect(400, "has no volume", "POST /v1/jobs", api.Submission{Job: usingVolume("hidden-data_web")})
		developer.Expect(200, "hidden-data_db_shop", "POST /v1/jobs", api.Submission{Job: usingVolume("hidden-data")})
		developer.Expect(403, "host volume", "POST /v1/volumes/etc/release", "{}")
	})
}

func TestAttackImports(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		eve, ann := w.Granted("eve", api.RoleDeveloper, "shop"), w.Granted("ann", api.RoleDeveloper, "shop")
		eve.Expect(403, "", "POST /v1/volumes/rows_new_hidden/import", "{}")
		eve.Expect(403, "host volume", "POST /v1/volumes/etc/import", "{}")
		var move api.VolumeMove
		answer := ann.Expect(200, "", "POST /v1/volumes/rows_new_shop/import", "{}")
		if err := json.Unmarshal([]byte(answer), &move); err != nil {
			t.Fatal(err)
		}
		eve.Expect(404, "you have no import", "PUT /v1/volume-moves/"+move.ID+"/data", "")
	})
}

func usingVolume(source string) *api.Job {
	j := cubetest.TenantJob("shop:db", 1, "data")
	j.Tasks[0].Volumes[0].Source = source
	return j
}

func TestAttackRaisingOwnRole(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		const grant = "POST /v1/access/grants"
		admin := func(who string,
			d time.Duration) any {
			return api.GrantRequest{Who: who, Role: api.RoleAdmin, For: d}
		}
		w.Granted("eve", api.RoleOperator, api.AllNamespaces)
		eve := w.Granted("eve", api.RoleAdmin, "shop")
		eve.Expect(403, "", grant, admin("eve", 0))
		eve.Expect(403, "", "POST /v1/trust/accept", api.AcceptRequest{Role: api.RoleServer})
		eve.Expect(403, "", "POST /v1/trust/invitations", api.NodeInvitationRequest{Role: api.RoleServer})
		eve.Expect(200, "", "POST /v1/trust/invitations", "{}")
		eve.Expect(403, "", "GET /v1/access/why?who=bob&capability=read", "")
		eve.Expect(200, `"Allowed":false`, "GET /v1/access/why?who=eve&capability=access&namespace=shop", "")

		w.As("root").Expect(200, "", grant, admin("eve", time.Hour))
		eve.Expect(403, "shorter -for", grant, admin("eve", 0))
		eve.Expect(403, "shorter -for", grant, admin("bob", 2*time.Hour))
		eve.Expect(200, "", grant, admin("bob", time.Minute))
		time.Sleep(time.Minute)
		w.As("bob").Expect(403, "has no role", "GET /v1/jobs", "")
	})
}

func TestAttackOldHostVersion(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		developer, operator := w.Granted("eve", api.RoleDeveloper, "shop"), w.Granted("bob", api.RoleOperator, "shop")
		developer.Expect(200, "", "PUT /v1/secrets/shop:script", "true")
		developer.Expect(200, "", "PUT /v1/secrets/shop:other", "true")
		old := cubetest.TenantJob("shop:app", 1, "etc")
		old.Tasks[0].Env = map[string]string{"A": api.SecretPlaceholder("script")}
		w.Deploy(old)
		d := w.Snapshot().Deployment(old.Name)
		succeed := deployment.Step{ID: d.ID, Seen: d.ModifyIndex, To: model.StepSucceed, Healthy: 1, Tasks: d.Tasks}
		_, err := w.Replica.Apply(&fsm.AdvanceDeployments{Moves: []deployment.Step{succeed}}, replica.Origin{})
		if err != nil {
			t.Fatal(err)
		}
		submit := func(u cubetest.User, image string) {
			j := cubetest.TenantJob(old.Name, 1)
			j.Tasks[0].Image = image
			j.Tasks[0].Env = map[string]string{"A": api.SecretPlaceholder("other")}
			j.Tasks[0].Update.AutoRevert = true
			u.Expect(200, "", "POST /v1/jobs", api.Submission{Job: j})
		}
		fail := func(want string) {
			t.Helper()
			developer.Expect(200, want, "POST /v1/deployments/shop:app",
				api.DeploymentAction{Action: api.DeploymentFail})
		}
		submit(operator, "v2")
		for _, request := range []string{"PUT /v1/secrets/shop:script", "DELETE /v1/secrets/shop:script",
			"PUT /v1/secrets/shop:other"} {
			developer.Expect(403, "version 1 of job", request, "evil")
		}
		submit(developer, "v3")
		fail("the submitter is not allowed")
		developer.Expect(403, "image v2 from its node", "POST /v1/jobs/shop:app/revert", api.RevertRequest{To: "2"})
		submit(developer, "v4")
		developer.Expect(200, "", "POST /v1/jobs/shop:app/revert", api.RevertRequest{To: "3"})
		fail("the submitter is not allowed")
		submit(operator, "v5")
		fail(`"Status":"reverted"`)
	})
}

func TestAttackHoldingAllEventStreams(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		eve, bob := w.Granted("eve", api.RoleViewer, "shop"), w.Granted("bob", api.RoleViewer, "shop")
		ctx, cancel := context.WithCancel(api.WithPermissions(t.Context(),
			w.Access.Permissions(cubetest.CallerNamed("eve"))))
		for range 100 { // more than a server admits
			go w.Events.Events(ctx, api.EventRequest{Follow: true}, func(api.EventBatch) error { return nil })
		}
		synctest.Wait()
		eve.Expect(429, "eve already has 16 event streams", "GET /v1/events", "")
		bob.Expect(200, "", "GET /v1/events", "")
		cancel()
		synctest.Wait()
		eve.Expect(200, "", "GET /v1/events", "")
	})
}

func TestAttackSharedDirectory(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		eve, j := w.Granted("eve", api.RoleDeveloper, "shop"), cubetest.TenantJob("shop:files", 1, "nfs")
		eve.Expect(403, "the shared directory nfs", "POST /v1/jobs", api.Submission{Job: j})
		w.Deploy(j)
		eve.Expect(403, "the shared directory nfs", "POST /v1/jobs",
			api.Submission{Job: cubetest.TenantJob("shop:files", 1)})
		claimed := cubetest.TenantJob("shop:claimed", 1)
		claimed.Tasks[0].SharedMounts = []api.VolumeRequest{{Name: "later", Destination: "/later"}}
		eve.Expect(403, "the shared directory later", "POST /v1/jobs", api.Submission{Job: claimed})
	})
}

// TestAttackHostVolumeWithSameName submits jobs that wait for a node that has a host volume with the same name as
// theirs.
func TestAttackHostVolumeWithSameName(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		for name, role := range map[string]api.AccessRole{"eve": api.RoleDeveloper, "bob": api.RoleOperator} {
			j := cubetest.TenantJob("shop:"+name, 1, "shop-data")
			j.Tasks[0].Volumes[0].Source = "shop-data_web"
			j.Datacenters = []string{"later"}
			w.Granted(name, role, "shop").Expect(200, "", "POST /v1/jobs", api.Submission{Job: j})
		}
		n := w.Cluster.FakeNode(2)
		n.Row.Datacenter = "later"
		n.Row.Volumes = []api.NodeVolume{{Name: "shop-data", Path: "/root", Namespaces: api.NamespaceList{"shop"}}}
		n.Connect(w.Server)
		n.Register(w.Server)
		w.As("eve").Send("POST /v1/jobs/shop:eve/restart", "{}")
		time.Sleep(10 * time.Second)
		for job, want := range map[string]int{"shop:eve": 0, "shop:bob": 1} {
			if got := len(view.AllocationsOfJob(w.Snapshot(), job)); got != want {
				t.Errorf("%s has %d instances, want %d", job, got, want)
			}
		}
	})
}

func TestAttackPreemptingOtherNamespaces(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		developer, operator := w.Granted("eve", api.RoleDeveloper, "shop"), w.Granted("bob", api.RoleOperator, "shop")
		submit := func(u cubetest.User, priority, status int) {
			t.Helper()
			j := cubetest.TenantJob("shop:api", 1)
			j.Priority = priority
			u.Expect(status, "", "POST /v1/jobs", api.Submission{Job: j})
		}
		batch := cubetest.TenantJob("shop:report", 1) // It can't preempt, but it would skip its turn.
		batch.Type = api.JobBatch
		batch.Priority = 100
		developer.Expect(403, "priority above 50", "POST /v1/jobs", api.Submission{Job: batch})
		submit(developer, 60, 403)
		submit(operator, 70, 200)
		submit(developer, 70, 200)
		submit(developer, 71, 403)
		submit(operator, 50, 200)
		developer.Expect(403, "priority above 50", "POST /v1/jobs/shop:api/revert", api.RevertRequest{To: "1"})
		submit(w.Granted("carol", api.RoleDeveloper, api.AllNamespaces), 100, 200)
	})
}

func TestAttackReservedLabel(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		source := "task \"a\" {\nimage = \"a:1\"\nconfig {\nlabels = { \"cube.job\" = \"b\" }\n}\n}\n"
		text := w.As("root").Expect(400, "reserved prefix", "POST /v1/jobs",
			api.Submission{FileName: "a.hcl", Source: source})
		if !strings.Contains(text, "a.hcl:4") {
			t.Errorf("the error doesn't name the line: %s", text)
		}
	})
}

func TestRequestWithoutCallerHasNoPermissions(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.Register(cubetest.Job("seen", 1))
		if jobs, _, err := w.Jobs.ListJobs(t.Context(), api.Query{}); err != nil || len(jobs) > 0 {
			t.Errorf("got %d jobs and error %v", len(jobs), err)
		}
		_, err := w.Jobs.RegisterJobs(t.Context(), api.Submission{Job: cubetest.Job("web", 1)}, api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeForbidden)
	})
}
