package rest

import (
	"context"

	"cube/api"
)

// JobHistory implements api.History.
func (c *Client) JobHistory(ctx context.Context, name string, q api.Query) ([]*api.Revision, api.ReadMeta, error) {
	return get[[]*api.Revision](ctx, c, expand("/v1/jobs/{name}/history", name), q)
}

// TagVersion implements api.History.
func (c *Client) TagVersion(ctx context.Context, name string, r api.TagRequest, w api.WriteMeta) (*api.Job, error) {
	return post[*api.Job](ctx, c, expand("/v1/jobs/{name}/tag", name), r, w)
}

// RevertJob implements api.History.
func (c *Client) RevertJob(ctx context.Context, name string, r api.RevertRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/revert", name), r, w)
}

// ScaleJob implements api.History.
func (c *Client) ScaleJob(ctx context.Context, name string, r api.ScaleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/scale", name), r, w)
}

// RestartJob implements api.History.
func (c *Client) RestartJob(ctx context.Context, name string, r api.RestartRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/restart", name), r, w)
}

// DispatchJob implements api.Dispatches.
func (c *Client) DispatchJob(ctx context.Context, name string, r api.DispatchRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/dispatch", name), r, w)
}

// OpenConsole implements api.Dispatches.
func (c *Client) OpenConsole(ctx context.Context, name string, r api.ConsoleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/console", name), r, w)
}
