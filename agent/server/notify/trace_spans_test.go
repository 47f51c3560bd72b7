package notify

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"cube/api"
	"cube/internal/lib/otlp"
)

// history returns a deployment of version 2 that runs from time 10 to time 90.
func history(status api.DeploymentStatus, events ...api.Event) *deploymentHistory {
	return &deploymentHistory{
		deployment: &api.Deployment{ID: 7, Job: "web", Version: 2, Status: status, CreatedAt: time.Unix(0, 10),
			ModifiedAt: time.Unix(0, 90), ModifyIndex: 50},
		job:    &api.Job{Tasks: []*api.Task{{Name: "web", Checks: []api.Check{{}}}}},
		events: events, complete: true, cluster: "c1", nodeName: func(id string) string { return id },
	}
}

func event(at int64, t api.EventType, slot uint32, detail string) api.Event {
	return api.Event{Type: t, At: at, Job: "web", Task: "web", Slot: slot, Version: 2, Node: "n1",
		Allocation: api.ID(100 + slot), Detail: api.TextReason(detail)}
}

func spansOf(h *deploymentHistory) []*tracepb.Span {
	return h.trace().ResourceSpans[0].ScopeSpans[0].Spans
}

// outline returns one line for each span, with its path, times and error.
func outline(h *deploymentHistory) (lines []string) {
	paths := map[string]string{}
	for _, s := range spansOf(h) {
		paths[string(s.SpanId)] = paths[string(s.ParentSpanId)] + "/" + s.Name
		lines = append(lines, strings.TrimSpace(fmt.Sprint(paths[string(s.SpanId)], " ", s.StartTimeUnixNano, "-",
			s.EndTimeUnixNano, " ", s.Status.GetMessage())))
	}
	return lines
}

func TestSpans(t *testing.T) {
	previous := event(11, api.EventPlaced, 9, "")
	previous.Version = 1
	evicted := history(api.DeploymentSuccessful, event(30, api.EventStarted, 0, ""))
	evicted.complete = false
	for name, c := range map[string]struct {
		history *deploymentHistory
		want    []string
	}{
		"success": {history(api.DeploymentSuccessful, previous, event(12, api.EventPlaced, 0, ""),
			event(20, api.EventStarted, 0, ""), event(25, api.EventRestarted, 0, "crash"),
			event(30, api.EventHealthy, 0, ""), event(40, api.EventUpdated, 1, "")),
			[]string{"/deploy web 10-90", "/deploy web/schedule 10-12", "/deploy web/web[0] 12-30",
				"/deploy web/web[0]/start 12-20", "/deploy web/web[0]/health check 20-30", "/deploy web/web[1] 40-40"}},
		"failure": {history(api.DeploymentReverted,
			event(12, api.EventPlaced, 0, ""), event(12, api.EventPlaced, 1, ""),
			event(12, api.EventPlaced, 2, ""), event(20, api.EventStarted, 1, ""), event(21, api.EventStarted, 2, ""),
			event(40, api.EventFailed, 2, "crash")),
			[]string{"/deploy web 10-90 the deployment failed", "/deploy web/schedule 10-12",
				"/deploy web/web[2] 12-40 crash", "/deploy web/web[2]/start 12-21",
				"/deploy web/web[2]/health check 21-40",
				"/deploy web/web[0] 12-90 the instance did not start", "/deploy web/web[0]/start 12-90",
				"/deploy web/web[1] 12-90 the instance did not become healthy", "/deploy web/web[1]/start 12-20",
				"/deploy web/web[1]/health check 20-90"}},
		"not placed": {history(api.DeploymentCancelled,
			api.Event{Type: api.EventUnplaced, Detail: api.TextReason("full")}),
			[]string{"/deploy web 10-90", "/deploy web/schedule 10-90 full"}},
		"events evicted": {evicted, []string{"/deploy web 10-90"}},
	} {
		if got := outline(c.history); !slices.Equal(got, c.want) {
			t.Errorf("%s: got\n%s\nwant\n%s", name, strings.Join(got, "\n"), strings.Join(c.want, "\n"))
		}
	}
}

func TestLargeDeploymentKeepsFailures(t *testing.T) {
	h := history(api.DeploymentFailed)
	for slot := range uint32(1000) {
		h.events = append(h.events, event(12, api.EventPlaced, slot, ""), event(20, api.EventStarted, slot, ""))
	}
	h.events = append(h.events, event(30, api.EventFailed, 999, "crash"))
	spans, ids := spansOf(h), map[string]bool{}
	for _, s := range spans {
		ids[string(s.SpanId)] = true
	}
	if len(spans) != 302 || len(ids) != 302 || spans[2].Name != "web[999]" {
		t.Errorf("got %d spans with %d IDs, starting with %+v", len(spans), len(ids), spans[:3])
	}
	if last := spans[0].Attributes[len(spans[0].Attributes)-1]; last.Key != "cube.trace.incomplete" {
		t.Errorf("the trace is not marked as incomplete: %+v", spans[0])
	}
}

func TestTraceIDs(t *testing.T) {
	h := history(api.DeploymentFailed, event(12, api.EventPlaced, 0, ""))
	first := h.trace()
	if again := h.trace(); !proto.Equal(first, again) {
		t.Errorf("the trace changed from %+v to %+v", first, again)
	}
	id := spansOf(h)[0].TraceId
	h.deployment.ModifyIndex++
	if bytes.Equal(spansOf(h)[0].TraceId, id) {
		t.Error("a deployment that was resumed and ended again reused its trace ID")
	}
}

func TestTraceEncoding(t *testing.T) {
	h := history(api.DeploymentFailed, event(12, api.EventPlaced, 0, ""), event(20, api.EventFailed, 0, "bad \xff"))
	h.nodeName = func(string) string { return "\xff" }
	encoded, contentType, err := encode(h.trace())
	if err != nil || contentType != "application/x-protobuf" {
		t.Fatalf("got %s, %v", contentType, err)
	}
	var got collectorpb.ExportTraceServiceRequest
	if err := proto.Unmarshal(encoded, &got); err != nil {
		t.Fatal(err)
	}
	root := got.ResourceSpans[0].ScopeSpans[0].Spans[0]
	if !proto.Equal(got.ResourceSpans[0].Resource.Attributes[0], otlp.String("service.name", "cube")) ||
		len(root.TraceId) != 16 || len(root.SpanId) != 8 || root.Kind != tracepb.Span_SPAN_KIND_INTERNAL ||
		root.Status.GetCode() != tracepb.Status_STATUS_CODE_ERROR {
		t.Errorf("got %v", &got)
	}
}
