package notify

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/otlp"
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

func spansOf(h *deploymentHistory) []otlp.Span { return h.trace().ResourceSpans[0].ScopeSpans[0].Spans }

// outline returns one line for each span, with its path, times and error.
func outline(h *deploymentHistory) (lines []string) {
	paths := map[string]string{}
	for _, s := range spansOf(h) {
		paths[s.SpanID] = paths[s.ParentSpanID] + "/" + s.Name
		lines = append(lines, strings.TrimSpace(fmt.Sprint(paths[s.SpanID], " ", s.Start, "-", s.End, " ",
			s.Status.Message)))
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
		ids[s.SpanID] = true
	}
	if len(spans) != 302 || len(ids) != 302 || spans[2].Name != "web[999]" {
		t.Errorf("got %d spans with %d IDs, starting with %+v", len(spans), len(ids), spans[:3])
	}
	if !slices.Contains(spans[0].Attributes, otlp.String("cube.trace.incomplete", "true")) {
		t.Errorf("the trace is not marked as incomplete: %+v", spans[0])
	}
}

func TestTraceIDs(t *testing.T) {
	h := history(api.DeploymentFailed, event(12, api.EventPlaced, 0, ""))
	first := spansOf(h)
	if again := spansOf(h); !reflect.DeepEqual(first, again) {
		t.Errorf("the trace changed from %+v to %+v", first, again)
	}
	h.deployment.ModifyIndex++
	if spansOf(h)[0].TraceID == first[0].TraceID {
		t.Error("a deployment that was resumed and ended again reused its trace ID")
	}
}

func TestTraceEncoding(t *testing.T) {
	encoded, err := json.Marshal(history(api.DeploymentFailed).trace())
	want := `^{"resourceSpans":\[{"resource":{"attributes":\[{"key":"service.name","value":{"stringValue":"cube"}}.*` +
		`"scopeSpans":.*"spans":\[{"traceId":"[0-9a-f]{32}","spanId":"[0-9a-f]{16}","name":"deploy web","kind":1,` +
		`"startTimeUnixNano":"10","endTimeUnixNano":"90",.*"status":{"code":2,`
	if err != nil || !regexp.MustCompile(want).Match(encoded) {
		t.Errorf("got %s, %v", encoded, err)
	}
}
