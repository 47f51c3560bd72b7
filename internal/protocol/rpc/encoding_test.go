package rpc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-msgpack/v2/codec"

	"cube/api"
	"cube/internal/model"
)

// fill sets every field of v, so that the test notices fields that are missing from a layout.
func fill(v reflect.Value, r *rand.Rand) {
	if address, ok := v.Addr().Interface().(*netip.Addr); ok {
		*address, _ = netip.ParseAddr([]string{"", "10.1.2.3", "2001:db8::1"}[r.IntN(3)])
		return
	}
	if v.Type() == reflect.TypeFor[[]api.ErrorDetail]() || v.Type() == reflect.TypeFor[[]api.Loss]() {
		return // Only errors for users have details or losses, and nodes never receive those.
	}
	switch v.Kind() {
	case reflect.Pointer:
		switch v.Interface().(type) {
		case *model.Ingress, *CertificateSet: // sent as JSON, so no field can be missing
			v.Set(reflect.New(v.Type().Elem()))
			return
		}
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), r)
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fill(field, r)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1+r.IntN(4), 4))
		for i := range v.Len() {
			fill(v.Index(i), r)
		}
	case reflect.String:
		v.SetString([]string{"", "web", fmt.Sprint(r.Uint32())}[r.IntN(3)])
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(r.Float64())
	case reflect.Int, reflect.Int32, reflect.Int64:
		v.SetInt(int64(int32(r.Uint32())))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(1 + r.Uint64N(1<<(v.Type().Bits()-1)))
	default:
		panic(v.Kind())
	}
}

// checkCoder encodes and decodes values. It also decodes damaged messages, which may fail but must not panic.
func checkCoder[T any](t *testing.T, name string, c coder[T]) {
	t.Helper()
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		in := new(T)
		if seed > 0 {
			fill(reflect.ValueOf(in).Elem(), r)
		}
		b, err := c.encode(in)
		if err != nil {
			t.Fatal(err)
		}
		out, err := c.decode(b)
		if err != nil {
			t.Fatalf("%s, seed %d: %v", name, seed, err)
		}
		if d := cmp.Diff(in, out, cmp.Exporter(func(reflect.Type) bool { return true })); d != "" {
			t.Fatalf("%s, seed %d: %s", name, seed, d)
		}
		if out, err := c.decode(append(b, 1, 2, 3)); err != nil || !reflect.DeepEqual(in, out) {
			t.Errorf("%s, seed %d: with more data at the end: %v", name, seed, err)
		}
		for n := range b {
			if short, err := c.decode(b[:n]); err == nil &&
				!cmp.Equal(in, short, cmp.Exporter(func(reflect.Type) bool { return true })) {
				t.Errorf("%s, seed %d: decoded from only %d of %d bytes", name, seed, n, len(b))
			}
			damaged := append([]byte(nil), b...)
			damaged[n] ^= byte(1 + r.IntN(255))
			c.decode(damaged) // must not panic or allocate too much
		}
		b[0]++
		if _, err := c.decode(b); api.CodeOf(err) != api.CodeIncompatible {
			t.Errorf("%s: another layout: %v", name, err)
		}
	}
}

func TestLayouts(t *testing.T) {
	checkCoder(t, "poll request", pollMethod().in)
	checkCoder(t, "poll answer", pollMethod().out)
	checkCoder(t, "follow request", followMethod().in)
	checkCoder(t, "routing update", followMethod().out)
	checkCoder(t, "report", reportMethod().in)
	checkCoder(t, "report answer", reportMethod().out)
	checkCoder(t, "batch", deliverMethod().in)
	checkCoder(t, "batch answer", deliverMethod().out)
}

// machines is a fake that answers each call with fields from the request.
type machines struct {
	AccessPeer
	RestartPeer
	failing error
}

func (m machines) Register(_ context.Context, r *Registration) (*RegistrationAnswer, error) {
	return &RegistrationAnswer{ClusterID: "of " + r.Node.Name, Directives: []model.Directive{model.DirectiveStop},
		Index: r.Index}, m.failing
}
func (m machines) Poll(_ context.Context, r *PollRequest) (*PollAnswer, error) {
	return &PollAnswer{Epoch: r.Epoch, Index: r.Index + 1}, m.failing
}
func (m machines) Report(_ context.Context, r *Report) (*ReportAnswer, error) {
	return &ReportAnswer{Index: r.Statuses[0].Seq}, m.failing
}

func (m machines) AllocationSecrets(context.Context, *SecretQuery) (*SecretAnswer, error) {
	return &SecretAnswer{}, nil
}

func (m machines) PurgedJobs(context.Context, *PurgeQuery) (*PurgeAnswer, error) {
	return &PurgeAnswer{}, nil
}

func (m machines) ReportRoutes(context.Context, *RouteReport) (*struct{}, error) {
	return &struct{}{}, nil
}

func (m machines) ReportRefusals(context.Context, *RefusalReport) (*RefusalAnswer, error) {
	return &RefusalAnswer{}, nil
}

func (m machines) NeededImages(context.Context, *ImageQuery) (*ImageAnswer, error) {
	return &ImageAnswer{}, nil
}
func (m machines) Sessions(_ context.Context, r *SessionReport) (*SessionAnswer, error) {
	return &SessionAnswer{Share: float64(len(r.Up)) / 2}, m.failing
}
func (m machines) Enroll(ctx context.Context, r *Registration) (*RegistrationAnswer, error) {
	return m.Register(ctx, r)
}
func (m machines) Admit(_ context.Context, a *model.Applicant) (*model.JoinAnswer, error) {
	return &model.JoinAnswer{Receipt: a.Ticket}, nil
}

func (m machines) DeliverRoutes(context.Context, *RouteReport) (*struct{}, error) {
	return &struct{}{}, nil
}

func (m machines) DeliverRefusals(context.Context, *RefusalReport) (*struct{}, error) {
	return &struct{}{}, nil
}

func (m machines) Deliver(_ context.Context, b *ReportBatch) (*ReportBatchAnswer, error) {
	out := &ReportBatchAnswer{}
	for _, r := range b.Reports {
		out.Answers = append(out.Answers,
			ReportOutcome{ReportAnswer: ReportAnswer{Index: r.Incarnation},
				Refused: &api.Error{Code: api.CodeConflict, Message: r.Node}})
	}
	return out, m.failing
}

func (m machines) Clocks(context.Context, *struct{}) (*Clocks, error) { return &Clocks{}, m.failing }

func (m machines) LastGrant(context.Context, *GrantQuery) (*LastGrant, error) {
	return &LastGrant{}, m.failing
}

func (m machines) ServerFacts(context.Context, *model.ServerFactsRequest) (*model.MachineFacts, error) {
	return &model.MachineFacts{}, m.failing
}

// TestCalls makes each kind of call between agents.
func TestCalls(t *testing.T) {
	ctx := t.Context()
	calls := func(m machines, role api.Role, id string) CallFunc {
		return NewHandler(m, m, func(context.Context) (api.Role, string) { return role, id })
	}
	asNode, asServer := calls(machines{}, api.RoleClient, "n1"), calls(machines{}, api.RoleServer, "s1")
	d, p := NewDispatcher(asNode), NewPeer(asServer)
	registration := &Registration{Node: &api.Node{ID: "n1", Name: "rack"}, Index: 7}
	if a, err := d.Register(ctx, registration); err != nil || a.ClusterID != "of rack" || a.Index != 7 ||
		a.Directives[0] != model.DirectiveStop {
		t.Errorf("register: %+v, %v", a, err)
	}
	if a, err := d.Poll(ctx, &PollRequest{Node: "n1", Epoch: 3, Index: 4}); err != nil || a.Epoch != 3 ||
		a.Index != 5 {
		t.Errorf("poll: %+v, %v", a, err)
	}
	if a, err := d.Report(ctx, &Report{Node: "n1", Statuses: []model.AllocationStatus{{Seq: 9}}}); err != nil ||
		a.Index != 9 {
		t.Errorf("report: %+v, %v", a, err)
	}
	if a, err := p.Sessions(ctx, &SessionReport{Up: make([]NodeSession, 3)}); err != nil || a.Share != 1.5 {
		t.Errorf("sessions: %+v, %v", a, err)
	}
	if a, err := p.Enroll(ctx, registration); err != nil || a.ClusterID != "of rack" {
		t.Errorf("enroll: %+v, %v", a, err)
	}
	if a, err := p.Deliver(ctx, &ReportBatch{Reports: []Report{{Node: "a", Incarnation: 1},
		{Node: "b", Incarnation: 2}}}); err != nil ||
		len(a.Answers) != 2 || a.Answers[1].Index != 2 || a.Answers[1].Refused.Message != "b" {
		t.Errorf("deliver: %+v, %v", a, err)
	}

	for what, err := range map[string]error{
		"for another node":   func() error { _, err := d.Poll(ctx, &PollRequest{Node: "n2"}); return err }(),
		"a node as a server": func() error { _, err := NewPeer(asNode).Deliver(ctx, &ReportBatch{}); return err }(),
		"a node asks for the restart lock": func() error {
			_, err := NewPeer(asNode).GrantRestartLock(ctx, &RestartLockRequest{})
			return err
		}(),
		"a node asking for facts": func() error {
			_, err := NewPeer(asNode).ServerFacts(ctx, &model.ServerFactsRequest{})
			return err
		}(),
		"a server as a node": func() error {
			_,
				err := NewDispatcher(asServer).Poll(ctx, &PollRequest{Node: "s1"})
			return err
		}(),
		"nobody": func() error {
			_, err := NewDispatcher(calls(machines{}, "", "")).Poll(ctx, &PollRequest{})
			return err
		}(),
		"a registration of none": func() error { _, err := d.Register(ctx, &Registration{}); return err }(),
	} {
		if api.CodeOf(err) != api.CodeForbidden {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := asNode(ctx, "exec", nil); api.CodeOf(err) != api.CodeNotFound ||
		!strings.Contains(err.Error(), "exec") {
		t.Errorf("unknown call: %v", err)
	}
	if _, err := asNode(ctx, "report", []byte{layout, 200}); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("damaged request: %v", err)
	}
	failing := NewDispatcher(calls(machines{failing: api.Errorf(api.CodeBusy, "no")}, api.RoleClient, "n1"))
	if _, err := failing.Poll(ctx, &PollRequest{Node: "n1"}); api.CodeOf(err) != api.CodeBusy {
		t.Errorf("a failure: %v", err)
	}
}

func (m machines) TunnelPeers(context.Context, *PeersRequest) (*PeersUpdate, error) {
	return nil, errors.ErrUnsupported
}

func (m machines) Follow(context.Context, *FollowRequest) (*RoutingUpdate, error) {
	return &RoutingUpdate{}, nil
}

func TestEncodeJob(t *testing.T) {
	task := api.DefaultTask("web")
	task.Env = map[string]string{"A": "b"}
	task.Config = map[string]any{"entrypoint": []any{"/x"}, "labels": map[string]any{"k": "v"}, "n": int64(3),
		"ok": true, "f": 1.5}
	task.Ports = []api.Port{{Label: "http", To: 80}}
	job := &api.Job{
		Name: "web", Type: api.JobService, Datacenters: []string{"dc1"}, Priority: 50, Tasks: []*api.Task{task},
		Version:     4,
		SubmittedAt: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC), ModifyIndex: 1 << 40,
		Source: &api.Source{HCL: "not for nodes"},
	}
	b, err := EncodeJob(job)
	if err != nil {
		t.Fatal(err)
	}
	got, err := DecodeJob(b)
	if err != nil {
		t.Fatal(err)
	}
	want := *job
	want.Source = nil
	if d := cmp.Diff(&want, got); d != "" {
		t.Error(d)
	}
	for n := range b {
		DecodeJob(b[:n]) // must not panic; most prefixes are invalid, but some are not
	}
}

// TestDecodeJobFromNewerServer simulates an upgrade, during which nodes receive jobs with unknown fields.
func TestDecodeJobFromNewerServer(t *testing.T) {
	type newerTask struct {
		Name, Image string
		Future      map[string]int
	}
	newer := struct {
		Name   string
		Future string
		Tasks  []newerTask
	}{"web", "x", []newerTask{{"web", "cube/hello:1", map[string]int{"a": 1}}}}
	var b []byte
	if err := codec.NewEncoderBytes(&b, jobHandle()).Encode(&newer); err != nil {
		t.Fatal(err)
	}
	job, err := DecodeJob(b)
	if err != nil || job.Name != "web" || len(job.Tasks) != 1 || job.Tasks[0].Image != "cube/hello:1" {
		t.Errorf("decoded %+v, %v", job, err)
	}
}

// TestRegistrationKeepsDriversApart checks that a driver without attributes does not inherit another driver's
// attributes. Some decoders reuse the memory of one map value for the next.
func TestRegistrationKeepsDriversApart(t *testing.T) {
	want := &Registration{Node: &api.Node{ID: "n1", Drivers: map[string]api.DriverInfo{
		"docker":   {Detected: true, Healthy: true, Attributes: map[string]string{"version": "28"}},
		"raw_exec": {Detected: true},
		"other":    {Reason: "not installed", Attributes: map[string]string{"path": "/opt"}},
	}}}
	var got *Registration
	calls := map[string]CallFunc{}
	serve(calls, registerMethod(), func(_ context.Context, in *Registration) (*RegistrationAnswer, error) {
		got = in
		return &RegistrationAnswer{}, nil
	})
	if _, err := registerMethod().call(t.Context(), calls["register"], want); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(want, got, cmp.Exporter(func(reflect.Type) bool { return true })); d != "" {
		t.Error(d)
	}
}
