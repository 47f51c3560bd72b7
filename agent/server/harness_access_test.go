package server

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/httpapi"
	"cube/agent/server/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/memnet"
)

var owner = &api.Permissions{Owner: true}

// apiAs serves the HTTP API as if all requests came from c.
func apiAs(s *Server, c api.Caller) http.Handler {
	return withCaller(c, httpapi.NewHandler(s, s, hclog.NewNullLogger()))
}

func withCaller(c api.Caller, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), c)))
	})
}

func callerNamed(name string) api.Caller {
	return api.Caller{Name: name, Subject: "user:" + name, Method: api.AuthToken, Owner: name == "root"}
}

// apiUser sends HTTP requests to a server.
type apiUser struct {
	t       *testing.T
	handler http.Handler
}

// as returns an API client for the named user. The user "root" is an owner.
func (m *member) as(name string) apiUser {
	return apiUser{m.cluster.t, apiAs(m.Server, callerNamed(name))}
}

func (m *member) granted(name string, role api.AccessRole, namespace string) apiUser {
	m.cluster.t.Helper()
	m.as("root").expect(200, "", "POST /v1/access/grants",
		api.GrantRequest{Who: name, Role: role, Namespace: namespace})
	return m.as(name)
}

// send sends a request such as "GET /v1/jobs". A body that is not a string is encoded as JSON.
func (u apiUser) send(request string, body any) (int, string) {
	text, isText := body.(string)
	if !isText {
		b, _ := json.Marshal(body)
		text = string(b)
	}
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(text)), httptest.NewRecorder()
	r.Header.Set("Upgrade", "cube-exec/1")
	u.handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func (u apiUser) expect(status int, contains, request string, body any) string {
	u.t.Helper()
	got, text := u.send(request, body)
	if got != status || !strings.Contains(text, contains) {
		u.t.Errorf("%s: got %d %.600s, want %d with %q", request, got, text, status, contains)
	}
	return text
}

// tenants is a server with a node that runs the jobs shop:web and hidden:web. The node has the volume NAMESPACE-data
// for each namespace, and the host volume etc for both.
type tenants struct {
	*member
	worker *node
}

func withTenants(t *testing.T, test func(*testing.T, tenants)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := leaderOf(c.start(1, "s1", t.TempDir(), func(cfg *Config) {
			cfg.Dev = true
			cfg.Policy.Preempt = []api.JobType{api.JobService}
		}))
		n := c.node(1)
		n.row.Drivers["raw_exec"] = api.DriverInfo{Detected: true, Healthy: true}
		n.row.Volumes = []api.NodeVolume{
			{Name: "etc", Path: "/etc", System: true, Namespaces: api.NamespaceList{"hidden", "shop"}},
			{Name: "hidden-data", Path: "/a", Made: &api.VolumeOrigin{}, Namespaces: api.NamespaceList{"hidden"}},
			{Name: "shop-data", Path: "/b", Made: &api.VolumeOrigin{}, Namespaces: api.NamespaceList{"shop"}},
		}
		n.row.Access.RawExec = api.NamespaceList{"hidden", "shop"}
		n.connect(m)
		n.register(m)
		w := tenants{m, n}
		w.start(tenantJob("shop:web", 3, "shop-data"))
		w.start(tenantJob("hidden:web", 3, "hidden-data"))
		test(t, w)
	})
}

func tenantJob(name string, count int, volumes ...string) *api.Job {
	j := job("web", count)
	j.Name = name
	for _, v := range volumes {
		j.Tasks[0].Volumes = append(j.Tasks[0].Volumes,
			api.VolumeRequest{Name: v, Destination: "/" + v, Access: api.AccessMultiWriter})
	}
	return j
}

// start submits a job and reports its instances as running.
func (w tenants) start(j *api.Job) {
	w.cluster.t.Helper()
	w.register(j)
	w.until(j.Name+" placed", func(s *fsm.Snapshot) bool { return s.Summary(j.Name).Counts.Queued == 0 })
	w.worker.run(w.member, w.worker.poll().Assignments)
	time.Sleep(time.Second)
}

func (w tenants) instanceOf(job string) *api.Allocation {
	return view.AllocationsOfJob(w.Snapshot(), job)[0]
}

// asOwner returns the context of a request by root on a server.
func asOwner() context.Context { return api.WithCaller(context.Background(), api.Caller{Owner: true}) }
