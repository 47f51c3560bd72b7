package httpapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

func start(t *testing.T, e *echo) *rest.Client {
	t.Helper()
	s := httptest.NewServer(ownerHandler(e))
	t.Cleanup(s.Close)
	return rest.NewTransportClient(redirect{s.URL})
}

// TestEchoThroughClient calls each method on echo directly and through the client. The results must be equal.
func TestEchoThroughClient(t *testing.T) {
	e := &echo{}
	c := start(t, e)
	ctx := t.Context()
	q := api.Query{Index: 5, Wait: 3 * time.Second, Stale: true, Prefix: "w/%"}
	w := api.WriteMeta{RequestID: "r1", Who: "me", Consent: api.Consent{Loss: []string{"a", "b"}, Off: []string{"n1"}}}
	reads := map[string]func(api.Cluster) (any, api.ReadMeta, error){
		"ListJobs": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.ListJobs(ctx, q)
			return v, m, err
		},
		"Job": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.Job(ctx, "../x y", q)
			return v, m, err
		},
		"JobVersions": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.JobVersions(ctx, "web", q)
			return v, m, err
		},
		"JobHistory": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.JobHistory(ctx, "web", q)
			return v, m, err
		},
		"JobTimeline": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.JobTimeline(ctx, "web", q)
			return v, m, err
		},
		"JobAllocations": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.JobAllocations(ctx, "web", q)
			return v, m, err
		},
		"JobEvaluations": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.JobEvaluations(ctx, "web", q)
			return v, m, err
		},
		"ClusterStatus": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.ClusterStatus(ctx, q)
			return v, m, err
		},
		"RefusedClients": func(c api.Cluster) (any, api.ReadMeta, error) { return c.RefusedClients(ctx, q) },
		"ListNodes": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.ListNodes(ctx, q)
			return v, m, err
		},
		"Node": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.Node(ctx, "n1", q)
			return v, m, err
		},
		"NodeMap":   func(c api.Cluster) (any, api.ReadMeta, error) { return c.NodeMap(ctx, "shop:web", q) },
		"NodeDrain": func(c api.Cluster) (any, api.ReadMeta, error) { return c.NodeDrain(ctx, "n1", q) },
		"Rebalance": func(c api.Cluster) (any, api.ReadMeta, error) { return c.Rebalance(ctx, q) },
		"NodeAllocations": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.NodeAllocations(ctx, "n1", q)
			return v, m, err
		},
		"ListSecrets": func(c api.Cluster) (any, api.ReadMeta, error) { return c.ListSecrets(ctx, q) },
		"Secret":      func(c api.Cluster) (any, api.ReadMeta, error) { return c.Secret(ctx, "shop:db", q) },
		"ListVolumes": func(c api.Cluster) (any, api.ReadMeta, error) { return c.ListVolumes(ctx, q) },
		"ListAllocations": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.ListAllocations(ctx, q)
			return v, m, err
		},
		"Allocation": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.Allocation(ctx, "a1", q)
			return v, m, err
		},
		"ListDeployments": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.ListDeployments(ctx, q)
			return v, m, err
		},
		"Deployment": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.Deployment(ctx, "d1", q)
			return v, m, err
		},
		"ListEvaluations": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.ListEvaluations(ctx, q)
			return v, m, err
		},
		"Evaluation": func(c api.Cluster) (any, api.ReadMeta, error) {
			v, m, err := c.Evaluation(ctx, "e1", q)
			return v, m, err
		},
	}
	for name, call := range reads {
		t.Run(name, func(t *testing.T) {
			want, wantMeta, err := call(&echo{})
			if err != nil {
				t.Fatal(err)
			}
			e.query = api.Query{}
			got, meta, err := call(c)
			if err != nil {
				t.Fatal(err)
			}
			// The handler sets Awake and limits the wait time itself.
			sent, asked := e.query, api.Query{Index: q.Index, Wait: api.MaxWait, Stale: q.Stale, Prefix: q.Prefix}
			sent.Awake = nil
			if !reflect.DeepEqual(sent, asked) || meta != wantMeta {
				t.Errorf("got query %+v and meta %+v, want %+v and %+v", sent, meta, asked, wantMeta)
			}
			if v := reflect.ValueOf(want); v.Kind() == reflect.Slice && v.Len() == 0 {
				want = reflect.MakeSlice(v.Type(), 0, 0).Interface() // an empty list is [], not null
			}
			if d := cmp.Diff(want, got, equateAddresses); d != "" {
				t.Error(d)
			}
		})
	}
	nine := uint64(9)
	writes := map[string]func(api.Cluster) (any, error){
		"RegisterJobs": func(c api.Cluster) (any, error) {
			return c.RegisterJobs(ctx, api.Submission{Source: "x", FileName: "f",
				Variables: map[string]string{"a": "b"}, CheckIndex: &nine}, w)
		},
		"TagVersion": func(c api.Cluster) (any, error) {
			return c.TagVersion(ctx, "web", api.TagRequest{Version: "previous", Tag: "good"}, w)
		},
		"RevertJob": func(c api.Cluster) (any, error) {
			return c.RevertJob(ctx, "a/b", api.RevertRequest{To: "good", CheckIndex: &nine}, w)
		},
		"ChangeDeployment": func(c api.Cluster) (any, error) {
			return c.ChangeDeployment(ctx, "web", api.DeploymentAction{Action: api.DeploymentPause, Reason: "lunch"}, w)
		},
		"ScaleJob": func(c api.Cluster) (any, error) {
			return c.ScaleJob(ctx, "web", api.ScaleRequest{Task: "x", Count: 3, CheckIndex: new(uint64)}, w)
		},
		"RestartJob": func(c api.Cluster) (any, error) {
			return c.RestartJob(ctx, "web", api.RestartRequest{Task: "x", Instances: []int{2}, CheckIndex: &nine}, w)
		},
		"OpenConsole": func(c api.Cluster) (any, error) {
			return c.OpenConsole(ctx, "web", api.ConsoleRequest{Task: "x", Instance: 2, Memory: 64}, w)
		},
		"DispatchJob": func(c api.Cluster) (any, error) {
			return c.DispatchJob(ctx, "web",
				api.DispatchRequest{Payload: []byte{0, 255}, Meta: map[string]string{"a": "b"}, ID: "x"}, w)
		},
		"StopJob": func(c api.Cluster) (any, error) {
			return c.StopJob(ctx, "web", api.StopRequest{NoShutdownDelay: true}, w)
		},
		"PurgeJob": func(c api.Cluster) (any, error) { return nil, c.PurgeJob(ctx, "web", w) },
		"StopAllocation": func(c api.Cluster) (any, error) {
			return c.StopAllocation(ctx, "a1", api.StopRequest{NoShutdownDelay: true}, w)
		},
		"SetQuota": func(c api.Cluster) (any, error) {
			return c.SetQuota(ctx, "shop", api.Quota{CPU: new(int64)}, w)
		},
		"RemoveNode": func(c api.Cluster) (any, error) {
			return c.RemoveNode(ctx, "n1", api.NodeRemoval{Force: true}, w)
		},
		"SetNodeEligibility": func(c api.Cluster) (any, error) {
			return c.SetNodeEligibility(ctx, "n1", api.EligibilityRequest{Reason: "new disks"}, w)
		},
		"DrainNode": func(c api.Cluster) (any, error) {
			return c.DrainNode(ctx, "n1", api.DrainRequest{Deadline: time.Minute, IgnoreSystem: true, Message: "disk"},
				w)
		},
		"CancelDrain": func(c api.Cluster) (any, error) {
			return c.CancelDrain(ctx, "n1", api.CancelDrainRequest{KeepIneligible: true}, w)
		},
		"CreateVolume": func(c api.Cluster) (any, error) {
			return c.CreateVolume(ctx, api.VolumeOrder{Name: "db", Node: "n1"}, w)
		},
		"ReleaseVolume": func(c api.Cluster) (any, error) {
			return c.ReleaseVolume(ctx, "db", api.VolumeLocation{Node: "n1"}, w)
		},
		"HandOverVolume": func(c api.Cluster) (any, error) {
			return c.HandOverVolume(ctx, "db", api.VolumeHandover{To: "shop"}, w)
		},
		"CancelVolumeMove": func(c api.Cluster) (any, error) {
			return c.CancelVolumeMove(ctx, "db", api.VolumeLocation{Node: "n1"}, w)
		},
		"MoveVolume": func(c api.Cluster) (any, error) {
			return c.MoveVolume(ctx, "db", api.VolumeMoveRequest{From: "n1", To: "n2"}, w)
		},
		"DeleteVolume": func(c api.Cluster) (any, error) {
			return c.DeleteVolume(ctx, "db", api.VolumeRemoval{Node: "n1", NoUndo: true}, w)
		},
		"RecoverVolume": func(c api.Cluster) (any, error) {
			return c.RecoverVolume(ctx, "db", api.VolumeRecovery{Copy: "7c1e"}, w)
		},
		"SetSecret": func(c api.Cluster) (any, error) { return c.SetSecret(ctx, "db", []byte("\x00\xff\n"), w) },
		"RevertSecret": func(c api.Cluster) (any, error) {
			return c.RevertSecret(ctx, "db", api.SecretRevert{To: 2}, w)
		},
		"DeleteSecret": func(c api.Cluster) (any, error) { return nil, c.DeleteSecret(ctx, "db", w) },
		"SetCertificate": func(c api.Cluster) (any, error) {
			return c.SetCertificate(ctx, "shop", api.CertificateRequest{Chain: "chain", Key: "key"}, w)
		},
		"DeleteCertificate": func(c api.Cluster) (any, error) { return nil, c.DeleteCertificate(ctx, "shop", w) },
		"RenewCertificate":  func(c api.Cluster) (any, error) { return nil, c.RenewCertificate(ctx, "a.test", w) },
		"RenameNode": func(c api.Cluster) (any, error) {
			return c.RenameNode(ctx, "n1", api.NodeRename{Name: "db"}, w)
		},
		"SetEdgePermission": func(c api.Cluster) (any, error) {
			return c.SetEdgePermission(ctx, "n1", api.EdgePermission{Allowed: true}, w)
		},
		"BeginRebalance": func(c api.Cluster) (any, error) {
			return c.BeginRebalance(ctx,
				api.RebalanceRequest{Budget: api.RebalanceBudget{MaxMoves: 2, Per: time.Minute, MinGain: 0.5}}, w)
		},
		"CancelRebalance": func(c api.Cluster) (any, error) { return c.CancelRebalance(ctx, w) },
		"RemovePeer": func(c api.Cluster) (any, error) {
			return nil, c.RemovePeer(ctx, "s1", api.ServerRemoval{}, w)
		},
	}
	for name, call := range writes {
		t.Run(name, func(t *testing.T) {
			direct := &echo{}
			want, err := call(direct)
			if err != nil {
				t.Fatal(err)
			}
			got, err := call(c)
			if err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(want, got, equateAddresses); d != "" {
				t.Error(d)
			}
			if e.write.Audit == nil || e.write.Audit.Who != w.Who {
				t.Errorf("audit entry: %+v", e.write.Audit)
			}
			e.write.Audit = nil
			if !cmp.Equal(e.write, w) || !cmp.Equal(direct.sent, e.sent) {
				t.Errorf("got %+v with %+v, want %+v with %+v", e.sent, e.write, direct.sent, w)
			}
			e.sent = nil
		})
	}
}

func TestPlanRoutes(t *testing.T) {
	e := &echo{}
	c := start(t, e)
	direct := &echo{}
	want, _ := direct.PlanJobs(t.Context(), api.Submission{Source: "x"})
	got, err := c.PlanJobs(t.Context(), api.Submission{Source: "x"})
	if err != nil || !cmp.Equal(direct.sent, e.sent) || !cmp.Equal(want, got) {
		t.Errorf("%v: sent %+v, diff %s", err, e.sent, cmp.Diff(want, got))
	}
	for _, stale := range []bool{false, true} {
		q := api.Query{Stale: stale}
		suppose := api.SimulationRequest{Changes: []api.Assumption{{NodeDown: "n/1"},
			{Scale: &api.ScaleAssumption{Job: "web", Count: 2}}}}
		wantSim, wantMeta, _ := direct.Simulate(t.Context(), suppose, q)
		if sim, meta, err := c.Simulate(t.Context(), suppose, q); err != nil || !cmp.Equal(wantSim, sim) ||
			meta != wantMeta {
			t.Errorf("%v: %+v, diff %s", err, meta, cmp.Diff(wantSim, sim))
		}
	}
	wantWhy, _ := direct.ExplainJob(t.Context(), "a/b")
	if why, err := c.ExplainJob(t.Context(), "a/b"); err != nil || !cmp.Equal(wantWhy, why) {
		t.Errorf("%v: diff %s", err, cmp.Diff(wantWhy, why))
	}
	e.err = api.Errorf(api.CodeNotFound, "no such job")
	if _, err := c.ExplainJob(t.Context(), "web"); api.CodeOf(err) != api.CodeNotFound {
		t.Errorf("got error %v", err)
	}
}

func TestOperatorRoutes(t *testing.T) {
	e := &echo{}
	c := start(t, e)
	ctx := t.Context()
	if h, err := c.Health(ctx); err != nil || h.Leader != "a" || h.Index != 9 {
		t.Errorf("health %+v, %v", h, err)
	}
	if l, err := c.Leader(ctx); err != nil || l.ID != "s1" {
		t.Errorf("leader %+v, %v", l, err)
	}
	if m, err := c.Members(ctx); err != nil || len(m) != 1 || m[0].ID != "s1" {
		t.Errorf("members %+v, %v", m, err)
	}
	if p, err := c.RaftPeers(ctx); err != nil || len(p) != 1 || !p[0].Voter {
		t.Errorf("peers %+v, %v", p, err)
	}
	if err := c.Leave(ctx); err != nil || e.sent != "leave" {
		t.Errorf("leave: %v, %v", e.sent, err)
	}
	r, err := c.SaveSnapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	r.Close()
	if err != nil || string(b) != "snapshot" {
		t.Errorf("snapshot %q, %v", b, err)
	}
	if err := c.RestoreSnapshot(ctx, strings.NewReader("state"), api.RestoreOptions{},
		api.WriteMeta{RequestID: "r", Who: "me"}); err != nil || e.sent != "state" || e.write.Who != "me" {
		t.Errorf("restore: %v, %v", e.sent, err)
	}
}

// TestLogQuery encodes log requests as a query and parses them again.
func TestLogQuery(t *testing.T) {
	at := time.Date(2026, 11, 23, 10, 5, 1, 123456789, time.FixedZone("CET", 3600))
	for _, want := range []api.LogRequest{{Tail: -1}, {Tail: 3, Follow: true, Stream: "stderr"},
		{Since: at, Timestamps: true}} {
		v, err := url.ParseQuery(strings.TrimPrefix(httpio.LogQuery(want), "?"))
		if err != nil {
			t.Fatal(err)
		}
		got, err := httpio.ParseLogRequest(v)
		if !got.Since.Equal(want.Since) || err != nil {
			t.Errorf("since %v becomes %v, %v", want.Since, got.Since, err)
		}
		got.Since = want.Since
		if got != want {
			t.Errorf("%+v becomes %+v", want, got)
		}
	}
}

func TestUsage(t *testing.T) {
	e := &echo{}
	c := start(t, e)
	for _, q := range []api.UsageQuery{
		{Jobs: []string{"web", "a b"}}, {Nodes: []string{"n1"}, Stale: true}, {Allocations: []string{"a1", "a2"}},
	} {
		got, err := c.Usage(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(q, e.sent); d != "" {
			t.Errorf("request (-want +got):\n%s", d)
		}
		want, _ := (&echo{}).Usage(t.Context(), q)
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("response (-want +got):\n%s", d)
		}
	}
	if _, err := c.Usage(t.Context(), api.UsageQuery{}); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("without a selection: %v", err)
	}
}

func TestFollowLogs(t *testing.T) {
	c := start(t, &echo{})
	r, err := c.Logs(t.Context(), "a1", api.LogRequest{Stream: "stderr", Tail: 7})
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	r.Close()
	if string(b) != "a1 stderr 7\n" || err != nil {
		t.Errorf("%q, %v", b, err)
	}
	r, err = c.Logs(t.Context(), "a1", api.LogRequest{Follow: true})
	if err != nil {
		t.Fatal(err)
	}
	line := make([]byte, 6)
	if _, err := io.ReadFull(r, line); err != nil || string(line) != "first\n" {
		t.Errorf("followed logs: %q, %v", line, err)
	}
	r.Close()
}

func TestErrorsKeepTheirCode(t *testing.T) {
	want := api.Errorf(api.CodeAmbiguous, "two nodes match ab")
	c := start(t, &echo{err: want})
	_, _, err := c.Node(t.Context(), "ab", api.Query{})
	if api.CodeOf(err) != want.Code || err.Error() != want.Message {
		t.Errorf("got %v (%s)", err, api.CodeOf(err))
	}
}

// TestBadRequests checks the status and the message for invalid requests.
func TestBadRequests(t *testing.T) {
	s := httptest.NewServer(ownerHandler(&echo{}))
	defer s.Close()
	deep := strings.Repeat(`{"Job":`, 20_000)
	cases := []struct {
		name, method, path, body string
		header                   map[string]string
		length                   int64
		status                   int
		says                     string
	}{
		{name: "a command on a connection that stays", method: "POST", path: "/v1/allocations/a1/exec",
			body: `{"Command":["sh"]}`, status: 400, says: "Upgrade: cube-exec/1"},
		{name: "no command", method: "POST", path: "/v1/allocations/a1/exec", body: `{"Command":[]}`, status: 400,
			says: "command is required"},
		{name: "a command with a NUL", method: "POST", path: "/v1/allocations/a1/exec",
			body: `{"Command":["a\u0000b"]}`, status: 400, says: "NUL"},
		{name: "broken JSON", method: "POST", path: "/v1/jobs", body: `{"Source":`, status: 400,
			says: "unexpected end"},
		{name: "empty body", method: "POST", path: "/v1/jobs", status: 400, says: "empty"},
		{name: "two values", method: "POST", path: "/v1/jobs", body: `{"Source":"x"} {}`, status: 400,
			says: "unexpected data after"},
		{name: "unknown field", method: "POST", path: "/v1/jobs", body: `{"Sauce":"x"}`, status: 400,
			says: `unknown field \"Sauce\"`},
		{name: "unknown field of a task", method: "POST", path: "/v1/jobs",
			body: `{"Job":{"Name":"a","Tasks":[{"Nam":"a"}]}}`, status: 400, says: `unknown field \"Nam\"`},
		{name: "neither", method: "POST", path: "/v1/jobs", body: `{}`, status: 400, says: "must contain"},
		{name: "both", method: "POST", path: "/v1/jobs", body: `{"Source":"x","Job":{}}`, status: 400, says: "both"},
		{name: "wrong type", method: "POST", path: "/v1/jobs", body: `{"Source":7}`, status: 400,
			says: "Source must be a string, got number"},
		{name: "wrong type inside", method: "POST", path: "/v1/jobs", body: `{"Job":{"Tasks":[{"Count":"many"}]}}`,
			status: 400, says: "Job.Tasks.0.Count must be a 64-bit integer, got string"},
		{name: "too large a number", method: "POST", path: "/v1/jobs", body: `{"Job":{"Tasks":[{"Count":1e400}]}}`,
			status: 400, says: "got number 1e400"},
		{name: "a list", method: "POST", path: "/v1/jobs", body: `[1]`, status: 400,
			says: "the value must be an object, got array"},
		{name: "twice", method: "POST", path: "/v1/jobs", body: `{"Source":"x", "Source":"y"}`, status: 400,
			says: `duplicate key \"Source\"`},
		{name: "twice, deeper", method: "POST", path: "/v1/jobs",
			body: `{"Job":{"Name":"a","Tasks":[{"Env":{"Name":"A"}},{"Env":{"A":"A","B":"A","A":""}}]}}`, status: 400,
			says: `duplicate key \"A\"`},
		{name: "not UTF-8", method: "POST", path: "/v1/jobs", body: "{\"Source\":\"a\xff\"}", status: 400,
			says: "not valid UTF-8"},
		{name: "deep", method: "POST", path: "/v1/jobs", body: deep, status: 400, says: "body"},
		{name: "a source too long", method: "POST", path: "/v1/jobs",
			body: `{"Source":"` + strings.Repeat("x", api.MaxSourceBytes+1) + `"}`, status: 413, says: "the limit is"},
		{name: "a body too long", method: "POST", path: "/v1/jobs",
			body: `{"Source":"` + strings.Repeat("x", httpio.MaxJSONBody) + `"}`, status: 413, says: "the limit is"},
		{name: "index", method: "GET", path: "/v1/jobs?index=-1", status: 400, says: "index"},
		{name: "wait", method: "GET", path: "/v1/jobs?wait=soon", status: 400, says: "wait"},
		{name: "negative wait", method: "GET", path: "/v1/jobs?wait=-3s", status: 400, says: "wait"},
		{name: "stream", method: "GET", path: "/v1/allocations/a/logs?stream=both", status: 400, says: "stream"},
		{name: "tail", method: "GET", path: "/v1/allocations/a/logs?tail=x", status: 400, says: "tail"},
		{name: "since", method: "GET", path: "/v1/allocations/a/logs?since=yesterday", status: 400, says: "since"},
		{name: "no such route", method: "GET", path: "/v1/pods", status: 404, says: "/v1/pods"},
		{name: "no such method", method: "DELETE", path: "/v1/jobs", status: 405, says: "DELETE"},
		{name: "count left out", method: "POST", path: "/v1/jobs/web/scale", body: `{"Task":"web"}`, status: 400,
			says: "Count is required"},
		{name: "eligibility left out", method: "POST", path: "/v1/nodes/n/eligibility", body: `{}`, status: 400,
			says: "Eligible"},
		{name: "long request ID", method: "POST", path: "/v1/jobs/web/stop",
			header: map[string]string{rest.HeaderRequestID: strings.Repeat("x", 65)}, status: 400, says: "64 bytes"},
		{name: "a panic", method: "GET", path: "/v1/jobs/panic", status: 500, says: "test panic"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			req, err := http.NewRequestWithContext(t.Context(), c.method, s.URL+c.path, strings.NewReader(c.body))
			if err != nil {
				t.Fatal(err)
			}
			for k, v := range c.header {
				req.Header.Set(k, v)
			}
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			b, err := io.ReadAll(resp.Body)
			if err != nil {
				t.Fatal(err)
			}
			if resp.StatusCode != c.status || !strings.Contains(string(b), c.says) ||
				strings.Count(string(b), "\n") > 1 {
				t.Errorf("%d %.300s; want %d and %q in one line", resp.StatusCode, b, c.status, c.says)
			}
		})
	}
}

// TestHugeBodyIsNotRead sends a request with a Content-Length of 10 GB. The response must arrive before the body is
// sent.
func TestHugeBodyIsNotRead(t *testing.T) {
	s := httptest.NewServer(ownerHandler(&echo{}))
	defer s.Close()
	for _, route := range []struct{ method, path string }{{"POST", "/v1/jobs"}, {"POST", "/v1/validate"},
		{"PUT", "/v1/operator/snapshot"}} {
		var read atomic.Int64
		body := readerFunc(func(p []byte) (int, error) { read.Add(int64(len(p))); return len(p), nil })
		req, err := http.NewRequestWithContext(t.Context(), route.method, s.URL+route.path, body)
		if err != nil {
			t.Fatal(err)
		}
		req.ContentLength = 10 << 30
		resp, err := http.DefaultClient.Do(req)
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode != 413 {
				t.Errorf("%s %s: status %d, want 413", route.method, route.path, resp.StatusCode)
			}
		}
		if n := read.Load(); n > 64<<20 {
			t.Errorf("%s %s: read %d bytes before the response", route.method, route.path, n)
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// redirect sends all requests to one server, like the transport of a session.
type redirect struct{ base string }

func (d redirect) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Host = strings.TrimPrefix(d.base, "http://")
	return http.DefaultTransport.RoundTrip(r)
}

// TestRouteTwice routes a request that another router has already routed. This happens when a server loses leadership
// and regains it.
func TestRouteTwice(t *testing.T) {
	h := ownerHandler(&echo{})
	outside := chi.NewRouter()
	outside.Mount("/", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(httptest.NewRecorder(), r)
		h.ServeHTTP(w, r)
	}))
	for _, path := range []string{"/v1/jobs", "/v1/jobs/web", "/v1/jobs/web/versions"} {
		w := httptest.NewRecorder()
		outside.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if w.Code != http.StatusOK {
			t.Errorf("GET %s: %d %s", path, w.Code, w.Body)
		}
	}
}

var equateAddresses = cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})
