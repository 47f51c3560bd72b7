package notify

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"cube/api"
	"cube/api/wording"
	"cube/internal/lib/otlp"
)

// maxTracedInstances limits a trace to 302 spans.
const maxTracedInstances = 100

// deploymentHistory holds the data needed to build the trace for a finished deployment.
type deploymentHistory struct {
	deployment  *api.Deployment
	job         *api.Job    // the deployed version; nil if it has been deleted
	events      []api.Event // the job's events during the deployment, oldest first
	complete    bool        // false if the oldest events are missing
	cluster     string      // cluster ID
	nodeName    func(id string) string
	cubeVersion string
}

// instanceHistory holds the times at which an instance reached each stage, in Unix nanoseconds from the leader's clock.
// A time is 0 if the stage wasn't reached.
type instanceHistory struct {
	first   *api.Event // the placement or in-place update
	started int64
	healthy int64
	ended   int64  // when the instance failed, was lost or was stopped
	failure string // the latest failure, unless the instance has become healthy since
}

// trace returns the deployment's trace. It has a root span, a span for scheduling, and up to three spans per instance.
// The IDs depend only on the cluster, the deployment and its instances, so resending a trace doesn't create a
// duplicate.
func (h *deploymentHistory) trace() *collectorpb.ExportTraceServiceRequest {
	d := h.deployment
	instances := h.instances()
	root := h.span("root", "", "deploy "+d.Job, d.CreatedAt.UnixNano(), d.ModifiedAt.UnixNano())
	root.Attributes = []*commonpb.KeyValue{
		otlp.String("cube.namespace", api.NamespaceOf(d.Job)), otlp.String("cube.job", api.ShortName(d.Job)),
		otlp.String("cube.job.version", strconv.FormatUint(d.Version, 10)),
		otlp.String("cube.deployment.id", api.NewIDText(h.cluster).Format(d.ID)),
		otlp.String("cube.deployment.status", string(d.Status)),
	}
	if h.failed() {
		root.Status = errorStatus(cmp.Or(wording.Reason(d.Reason), "the deployment failed"))
	}
	if !h.complete || len(instances) > maxTracedInstances {
		root.Attributes = append(root.Attributes, otlp.String("cube.trace.incomplete", "true"))
	}
	spans := []*tracepb.Span{root}
	if h.complete {
		spans = append(spans, h.scheduleSpans(instances)...)
	}
	// If there are too many instances, prefer the ones that have a recorded failure.
	slices.SortStableFunc(instances, func(a, b *instanceHistory) int {
		return min(len(b.failure), 1) - min(len(a.failure), 1)
	})
	for _, in := range instances[:min(len(instances), maxTracedInstances)] {
		spans = append(spans, h.instanceSpans(in)...)
	}
	return traceRequest(h.cluster, h.cubeVersion, spans)
}

func traceRequest(cluster, cubeVersion string, spans []*tracepb.Span) *collectorpb.ExportTraceServiceRequest {
	return &collectorpb.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource: &resourcepb.Resource{Attributes: []*commonpb.KeyValue{otlp.String("service.name", "cube"),
			otlp.String("cube.cluster.id", cluster)}},
		ScopeSpans: []*tracepb.ScopeSpans{{Scope: otlp.Scope(cubeVersion), Spans: spans}},
	}}}
}

func (h *deploymentHistory) failed() bool {
	return h.deployment.Status == api.DeploymentFailed || h.deployment.Status == api.DeploymentReverted
}

// instances returns the instances that the deployment placed or updated, in chronological order.
func (h *deploymentHistory) instances() (all []*instanceHistory) {
	byID := map[api.ID]*instanceHistory{}
	for i := range h.events {
		e := &h.events[i]
		switch in := byID[e.Allocation]; {
		case in != nil:
			in.apply(e)
		case e.Version == h.deployment.Version && (e.Type == api.EventPlaced || e.Type == api.EventUpdated):
			byID[e.Allocation] = &instanceHistory{first: e}
			all = append(all, byID[e.Allocation])
		}
	}
	return all
}

func (in *instanceHistory) apply(e *api.Event) {
	switch e.Type {
	case api.EventStarted:
		in.started = e.At
	case api.EventHealthy:
		in.healthy = e.At
		in.failure = ""
	case api.EventRestarted, api.EventUnhealthy:
		in.healthy = 0
		in.failure = cmp.Or(wording.Reason(e.Detail), e.Type.String())
	case api.EventFailed, api.EventLost:
		in.ended = e.At
		in.failure = cmp.Or(wording.Reason(e.Detail), e.Type.String())
	case api.EventTerminated:
		in.ended = e.At
	}
}

// scheduleSpans returns a span from the submission to the first placement, or to the end of the deployment if nothing
// could be placed. It returns no span if there was nothing to schedule.
func (h *deploymentHistory) scheduleSpans(instances []*instanceHistory) []*tracepb.Span {
	d := h.deployment
	if len(instances) > 0 {
		return []*tracepb.Span{h.span("schedule", "root", "schedule", d.CreatedAt.UnixNano(), instances[0].first.At)}
	}
	for i := len(h.events) - 1; i >= 0; i-- {
		if e := &h.events[i]; e.Type == api.EventUnplaced {
			span := h.span("schedule", "root", "schedule", d.CreatedAt.UnixNano(), d.ModifiedAt.UnixNano())
			span.Status = errorStatus(wording.Reason(e.Detail))
			return []*tracepb.Span{span}
		}
	}
	return nil
}

// instanceSpans returns an instance's span, followed by a span for each stage.
func (h *deploymentHistory) instanceSpans(in *instanceHistory) []*tracepb.Span {
	e, key := in.first, fmt.Sprint(in.first.Allocation)
	// If a stage never finished, use the end time of the instance or the deployment instead.
	cutoff := cmp.Or(in.ended, h.deployment.ModifiedAt.UnixNano())
	end, unfinished := cmp.Or(in.healthy, in.started, e.At), ""
	var stages []*tracepb.Span
	if e.Type == api.EventPlaced {
		// An instance whose first attempt fails has no start event, even if a later attempt succeeds.
		stages = append(stages, h.span(key+"/start", key, "start", e.At, cmp.Or(in.started, in.healthy, cutoff)))
		if in.started == 0 && in.healthy == 0 {
			end, unfinished = cutoff, "the instance did not start"
		}
	}
	if in.started != 0 && h.hasChecks(e.Task) {
		end = cmp.Or(in.healthy, cutoff)
		stages = append(stages, h.span(key+"/health", key, "health check", in.started, end))
		if in.healthy == 0 {
			unfinished = "the instance did not become healthy"
		}
	}
	if h.failed() && in.failure != "" {
		end = cutoff
	}
	span := h.span(key, "root", api.InstanceName(e.Job, e.Task, e.Slot), e.At, max(end, in.ended))
	span.Attributes = []*commonpb.KeyValue{otlp.String("cube.task", e.Task),
		otlp.String("cube.node", h.nodeName(e.Node)),
		otlp.String("cube.instance.id", api.NewIDText(h.cluster).Format(e.Allocation))}
	if in.failure != "" || unfinished != "" && h.failed() {
		span.Status = errorStatus(cmp.Or(in.failure, unfinished))
	}
	return append([]*tracepb.Span{span}, stages...)
}

func (h *deploymentHistory) hasChecks(task string) bool {
	return h.job != nil && h.job.Task(task) != nil && len(h.job.Task(task).Checks) > 0
}

// span returns a span whose ID is derived from key. The root span has no parent key.
func (h *deploymentHistory) span(key, parentKey, name string, start, end int64) *tracepb.Span {
	s := &tracepb.Span{TraceId: h.id("trace", 16), SpanId: h.id(key, 8), Name: otlp.Text(name),
		Kind: tracepb.Span_SPAN_KIND_INTERNAL, StartTimeUnixNano: uint64(start), EndTimeUnixNano: uint64(end)}
	if parentKey != "" {
		s.ParentSpanId = h.id(parentKey, 8)
	}
	return s
}

// id returns an ID of the given size in bytes. It includes the index at which the deployment ended, because a failed
// deployment can be resumed and end again.
func (h *deploymentHistory) id(key string, size int) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d/%d/%s", h.cluster, h.deployment.ID, h.deployment.ModifyIndex, key))
	return sum[:size]
}

func errorStatus(message string) *tracepb.Status {
	return &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR, Message: otlp.Text(message)}
}
