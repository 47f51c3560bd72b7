package rest

import (
	"context"
	"io"
	"net/url"

	"cube/api"
	"cube/internal/lib/httpio"
)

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

// Logs implements api.Allocations.
func (c *Client) Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	return c.Download(ctx, expand("/v1/allocations/{id}/logs", id)+httpio.LogQuery(r))
}

// Exec implements api.Allocations.
func (c *Client) Exec(ctx context.Context, id string, r api.ExecRequest) (io.ReadWriteCloser, error) {
	resp, err := httpio.RequestExec(ctx, c.http, c.base+expand("/v1/allocations/{id}/exec", id), r)
	if err != nil {
		return nil, c.connectionError(ctx, err)
	}
	return httpio.Upgraded(resp, c.address)
}

// Usage implements api.UsageReader.
func (c *Client) Usage(ctx context.Context, q api.UsageQuery) (*api.UsageReport, error) {
	v := url.Values{"job": q.Jobs, "node": q.Nodes, "allocation": q.Allocations}
	if q.Stale {
		v.Set("stale", "true")
	}
	report, _, err := get[*api.UsageReport](ctx, c, "/v1/usage?"+v.Encode(), api.Query{})
	return report, err
}
