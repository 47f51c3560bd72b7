package rest

import (
	"context"
	"io"
	"net/url"

	"cube/api"
	"cube/internal/lib/httpio"
)

// ListAllocations returns the instances of all jobs that the caller can see. It returns [api.CodeInvalid] if there are
// more than [api.MaxPageSize] and [api.Query.Limit] is not set.
func (c *Client) ListAllocations(ctx context.Context, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, "/v1/allocations", q)
}

// Allocation returns the instance with the given ID.
func (c *Client) Allocation(ctx context.Context, id string, q api.Query) (*api.Allocation, api.ReadMeta, error) {
	return get[*api.Allocation](ctx, c, expand("/v1/allocations/{id}", id), q)
}

// StopAllocation stops an instance, and returns the evaluation that decides on its replacement. It doesn't wait.
func (c *Client) StopAllocation(ctx context.Context, id string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	return post[*api.EvaluationView](ctx, c, expand("/v1/allocations/{id}/stop", id), r, w)
}

// Logs streams an allocation's logs as plain bytes. It never splits lines. The caller must close the stream.
func (c *Client) Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	return c.Download(ctx, expand("/v1/allocations/{id}/logs", id)+httpio.LogQuery(r))
}

// Exec runs a command in a running instance and returns a connection that speaks the protocol defined in package
// attach. It returns [api.CodeConflict] if the instance is not running. The command is terminated when the caller
// closes the connection or ctx is done.
func (c *Client) Exec(ctx context.Context, id string, r api.ExecRequest) (io.ReadWriteCloser, error) {
	resp, err := httpio.RequestExec(ctx, c.http, c.base+expand("/v1/allocations/{id}/exec", id), r)
	if err != nil {
		return nil, c.connectionError(ctx, err)
	}
	return httpio.Upgraded(resp, c.address)
}

// Usage asks the nodes how much CPU and memory the selected instances use now.
func (c *Client) Usage(ctx context.Context, q api.UsageQuery) (*api.UsageReport, error) {
	v := url.Values{"job": q.Jobs, "node": q.Nodes, "allocation": q.Allocations}
	if q.Stale {
		v.Set("stale", "true")
	}
	report, _, err := get[*api.UsageReport](ctx, c, "/v1/usage?"+v.Encode(), api.Query{})
	return report, err
}
