package rest

import (
	"context"
	"io"
	"net/http"

	"cube/api"
)

func (h *handler) allocationRoutes(r *router) {
	r.handle(routeAllocs, listAll(h, h.cluster.ListAllocations))
	r.handle(routeAlloc, read(h, "id", h.cluster.Allocation))
	r.handle(routeStopAlloc, writeOptions("id", h.cluster.StopAllocation))
	r.handle(routeLogs, func(w http.ResponseWriter, r *http.Request) {
		serveLogs(w, r, func(ctx context.Context, req api.LogRequest) (io.ReadCloser, error) {
			return h.cluster.Logs(ctx, param(r, "id"), req)
		})
	})
	r.handle(routeJobLogs, h.jobLogs)
	r.handle(routeExec, func(w http.ResponseWriter, r *http.Request) {
		serveExec(w, r, func(ctx context.Context, req api.ExecRequest) (io.ReadWriteCloser, error) {
			return h.cluster.Exec(ctx, param(r, "id"), req)
		})
	})
}

// ListAllocations implements api.Allocations.
func (c *Client) ListAllocations(ctx context.Context, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, routeAllocs.path(), q)
}

// Allocation implements api.Allocations.
func (c *Client) Allocation(ctx context.Context, id string, q api.Query) (*api.Allocation, api.ReadMeta, error) {
	return get[*api.Allocation](ctx, c, routeAlloc.path(id), q)
}

// StopAllocation implements api.Allocations.
func (c *Client) StopAllocation(ctx context.Context, id string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	return post[*api.EvaluationView](ctx, c, routeStopAlloc.path(id), r, w)
}
