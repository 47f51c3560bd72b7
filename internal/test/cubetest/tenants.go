package cubetest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/httpapi"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/test/memnet"
)

// WithCaller serves all requests as if they came from c.
func WithCaller(c api.Caller, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), c)))
	})
}

// CallerNamed returns a user with a token. The user "root" is an owner.
func CallerNamed(name string) api.Caller {
	return api.Caller{Name: name, Subject: "user:" + name, Method: api.AuthToken, Owner: name == "root"}
}

// User sends HTTP requests to a server.
type User struct {
	T       *testing.T
	Handler http.Handler
}

// As returns an API client for the named user. The user "root" is an owner.
func (s *Server) As(name string) User {
	return User{s.T, WithCaller(CallerNamed(name), httpapi.NewHandler(s.Server, hclog.NewNullLogger()))}
}

// Granted is like As, but first gives the user a role.
func (s *Server) Granted(name string, role api.AccessRole, namespace string) User {
	s.T.Helper()
	s.As("root").Expect(200, "", "POST /v1/access/grants",
		api.GrantRequest{Who: name, Role: role, Namespace: namespace})
	return s.As(name)
}

// Send sends a request such as "GET /v1/jobs". A body that is not a string is encoded as JSON.
func (u User) Send(request string, body any) (int, string) {
	text, isText := body.(string)
	if !isText {
		b, _ := json.Marshal(body)
		text = string(b)
	}
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(text)), httptest.NewRecorder()
	r.Header.Set("Upgrade", "cube-exec/1")
	u.Handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// Expect is like Send, but checks the response.
func (u User) Expect(status int, contains, request string, body any) string {
	u.T.Helper()
	got, text := u.Send(request, body)
	if got != status || !strings.Contains(text, contains) {
		u.T.Errorf("%s: got %d %.600s, want %d with %q", request, got, text, status, contains)
	}
	return text
}

// Tenants is a server with a node that runs the jobs shop:web and hidden:web. The node has the volume NAMESPACE-data
// for each namespace, and the host volume etc for both.
type Tenants struct {
	*Server
	Node *FakeNode
}

// WithTenants runs a test in a bubble of its own.
func WithTenants(t *testing.T, test func(*testing.T, Tenants)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := Empty(t)
		m := LeaderOf(c.StartServer(1, "s1", Dev))
		m.Configure(api.Settings{Scheduling: api.SchedulingSettings{Preempt: []api.JobType{api.JobService}}})
		n := c.FakeNode(1)
		n.Row.Drivers["raw_exec"] = api.DriverInfo{Detected: true, Healthy: true}
		n.Row.SharedDirectories = []api.SharedDirectory{
			{Name: "hidden-nfs", Path: "/mnt/hidden", Namespaces: api.NamespaceList{"hidden"}},
			{Name: "nfs", Path: "/mnt/nfs", Namespaces: api.NamespaceList{"hidden", "shop"}},
		}
		n.Row.Volumes = []api.NodeVolume{
			{Name: "etc", Path: "/etc", System: true, Namespaces: api.NamespaceList{"hidden", "shop"}},
			{Name: "hidden-data", Path: "/a", Made: &api.VolumeOrigin{}, Namespaces: api.NamespaceList{"hidden"}},
			{Name: "shop-data", Path: "/b", Made: &api.VolumeOrigin{}, Namespaces: api.NamespaceList{"shop"}},
		}
		n.Row.Access.RawExec = api.NamespaceList{"hidden", "shop"}
		n.Connect(m)
		n.Register(m)
		w := Tenants{m, n}
		w.Deploy(TenantJob("shop:web", 3, "shop-data"))
		w.Deploy(TenantJob("hidden:web", 3, "hidden-data"))
		test(t, w)
	})
}

// TenantJob returns a service whose task is named web.
func TenantJob(name string, count int, volumes ...string) *api.Job {
	j := Job("web", count)
	j.Name = name
	for _, v := range volumes {
		j.Tasks[0].Volumes = append(j.Tasks[0].Volumes,
			api.VolumeRequest{Name: v, Destination: "/" + v, Access: api.AccessMultiWriter})
	}
	return j
}

// Deploy submits a job and reports its instances as running.
func (w Tenants) Deploy(j *api.Job) {
	w.T.Helper()
	w.Register(j)
	w.Until(j.Name+" placed", func(s *fsm.Snapshot) bool { return s.Summary(j.Name).Counts.Queued == 0 })
	w.Node.Run(w.Server, w.Node.Poll().Assignments)
	time.Sleep(time.Second)
}

// InstanceOf returns a job's first instance.
func (w Tenants) InstanceOf(job string) *api.Allocation {
	return view.AllocationsOfJob(w.Snapshot(), job)[0]
}

// AsOwner returns the context of a request by root on a server.
func AsOwner() context.Context { return api.WithCaller(context.Background(), api.Caller{Owner: true}) }

// TaskWith returns a file with one task, whose block also contains body.
func TaskWith(name, image, body string) api.Submission {
	return api.Submission{Source: fmt.Sprintf("task %q {\n image = %q\n%s\n}\n", name, image, body)}
}
