package rest

import (
	"context"
	"io"
	"net/http"

	"cube/api"
)

func (h *handler) allocationRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/allocations", summary: "List instances",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "instance.list",
		query:   pagingParameters,
		handler: listAll(h, h.cluster.ListAllocations),
	}, {
		Pattern: "GET /v1/allocations/{id}", summary: "Get an instance",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "instance.read",
		handler: read(h, "id", h.cluster.Allocation),
	}, {
		Pattern: "POST /v1/allocations/{id}/stop", summary: "Replace an instance",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "instance.stop",
		handler: writeOptions("id", h.cluster.StopAllocation),
	}, {
		Pattern: "GET /v1/allocations/{id}/logs", summary: "Read an instance's logs",
		Capability: api.CapLogs, Scope: ScopeFiltered, Action: "instance.logs",
		signature: api.Cluster.Logs, media: mediaText, query: logParameters,
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			serveLogs(w, r, func(ctx context.Context, req api.LogRequest) (io.ReadCloser, error) {
				return h.cluster.Logs(ctx, param(r, "id"), req)
			})
		}),
	}, {
		Pattern: "GET /v1/jobs/{name}/logs", summary: "Read the merged logs of a job",
		Capability: api.CapLogs, Scope: ScopeName, Action: "job.logs",
		signature: returns[JobLogLine], media: mediaLines, query: logParameters + " task instance:integer",
		handler: http.HandlerFunc(h.jobLogs),
	}, {
		Pattern: "POST /v1/allocations/{id}/exec", summary: "Run a command in an instance",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "instance.exec",
		signature: api.Cluster.Exec, body: requiredBody, upgrades: true,
		handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			serveExec(w, r, func(ctx context.Context, req api.ExecRequest) (io.ReadWriteCloser, error) {
				return h.cluster.Exec(ctx, param(r, "id"), req)
			})
		}),
	}}
}

// ListAllocations implements api.Allocations.
func (c *Client) ListAllocations(ctx context.Context, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, "/v1/allocations", q)
}

// Allocation implements api.Allocations.
func (c *Client) Allocation(ctx context.Context, id string, q api.Query) (*api.Allocation, api.ReadMeta, error) {
	return get[*api.Allocation](ctx, c, expand("/v1/allocations/{id}", id), q)
}

// StopAllocation implements api.Allocations.
func (c *Client) StopAllocation(ctx context.Context, id string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	return post[*api.EvaluationView](ctx, c, expand("/v1/allocations/{id}/stop", id), r, w)
}
