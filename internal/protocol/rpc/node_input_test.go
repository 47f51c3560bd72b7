package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"math"
	"net/http"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/internal/model"
)

// checkUsable fails unless the value can be encoded as JSON and decoded again, and has no terminal codes.
func checkUsable[T any](t *testing.T, v T) {
	t.Helper()
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(b, new(T))
	}
	b = bytes.ReplaceAll(b, []byte(`\\`), nil)
	if err != nil || bytes.Contains(b, []byte(`\u001b`)) || bytes.ContainsRune(b, 0x9b) {
		t.Errorf("%v: %q", err, b)
	}
}

// checkingDispatcher checks the requests that reach a server.
type checkingDispatcher struct {
	machines
	t *testing.T
}

func (d checkingDispatcher) Register(_ context.Context, r *Registration) (*RegistrationAnswer, error) {
	checkUsable(d.t, r)
	checkUsable(d.t, wording.NodeProblems(r.Node, wording.NodeFacts{}))
	return &RegistrationAnswer{}, nil
}

func (d checkingDispatcher) Poll(_ context.Context, r *PollRequest) (*PollAnswer, error) {
	checkUsable(d.t, r)
	return &PollAnswer{}, nil
}

func (d checkingDispatcher) Report(_ context.Context, r *Report) (*ReportAnswer, error) {
	checkUsable(d.t, r.Load)
	for _, s := range r.Statuses {
		text := wording.Reason(s.Message)
		if len(s.Message) > api.MaxStatusMessage || text != model.SanitizeText(text) {
			d.t.Errorf("accepted the message %q, which reads %q", s.Message, text)
		}
		checkUsable(d.t, api.Allocation{Health: s.Health, StartedAt: time.UnixMilli(s.StartedAt),
			FinishedAt: time.UnixMilli(s.FinishedAt)})
	}
	return &ReportAnswer{}, nil
}

type fixedAnswer struct {
	status int
	body   []byte
}

func (a fixedAnswer) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: a.status, Body: io.NopCloser(bytes.NewReader(a.body))}, nil
}

// FuzzNodeInput checks that whatever a server accepts from a node can be stored, sent on and displayed.
func FuzzNodeInput(f *testing.F) {
	load := &api.NodeLoad{Load1: math.NaN(), Load5: math.Inf(1)}
	f.Add(encodePollRequest(&PollRequest{Node: "n1", Load: load}))
	f.Add(encodeReport(&Report{Node: "n1", Load: load, Statuses: []model.AllocationStatus{{Health: 9,
		StartedAt: 1 << 60, FinishedAt: -1 << 60,
		Message: reason.Args1[api.Reason]("a\x1b").New(api.Reason("b\x1f\u009b\x1e"))}}}))
	f.Add([]byte(`{"Node":{"ID":"n1","Meta":{"\u001b":"\u009b"},"StatusAt":"2020-01-01T00:00:00+24:00"}}`))
	f.Add([]byte(`[{"At":"0000-01-01T00:00:00+24:00","Checks":[{"Message":"\u001b"}]}]`))
	f.Add([]byte(`{"Clock":"9999-12-31T23:00:00-24:00","LogShipping":{"Error":"\u001b"}}`))
	f.Add([]byte(`{"Code":"unauthenticated","Message":"\u001b"}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		asNode := func(context.Context) (api.Role, string) { return api.RoleClient, "n1" }
		handler := NewHandler(checkingDispatcher{t: t}, machines{}, asNode)
		for _, method := range []string{"register", "poll", "report"} {
			_, _ = handler(t.Context(), method, body)
		}
		node := NewWorker(fixedAnswer{http.StatusOK, body})
		usage, _ := node.Usage(t.Context(), nil)
		checkUsable(t, usage)
		facts, _ := node.Facts(t.Context(), &model.FactsRequest{})
		checkUsable(t, facts)
		_, err := NewWorker(fixedAnswer{http.StatusUnauthorized, body}).Logs(t.Context(), 1, api.LogRequest{})
		checkUsable(t, err.Error())
		if api.CodeOf(err) == api.CodeUnauthenticated {
			t.Error("a node can sign the user out")
		}
	})
}

func TestOversizedReport(t *testing.T) {
	r := Report{Statuses: make([]model.AllocationStatus, MaxReportStatuses+1)}
	if err := r.sanitize(); api.CodeOf(err) != api.CodeTooLarge {
		t.Errorf("got %v", err)
	}
}
