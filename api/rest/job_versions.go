package rest

import (
	"context"

	"cube/api"
)

func (h *handler) historyRoutes(r *router) {
	r.handle(routeJobHistory, list(h, "name", h.cluster.JobHistory))
	r.handle(routeTagJob, writeBody("name", h.cluster.TagVersion))
	r.handle(routeRevertJob, writeBody("name", h.cluster.RevertJob))
	r.handle(routeScaleJob, writeBody("name", h.scaleJob))
	r.handle(routeRestartJob, writeBody("name", h.cluster.RestartJob))
	r.handle(routeOpenConsole, writeBody("name", h.cluster.OpenConsole))
	r.handle(routeDispatchJob, writeBody("name", h.cluster.DispatchJob))
}

// scaleBody is the request body for POST /v1/jobs/NAME/scale. Unlike api.ScaleRequest, it can distinguish an omitted
// count from a count of 0.
type scaleBody struct {
	Task       string `json:",omitempty"`
	Count      *int
	CheckIndex *uint64 `json:",omitempty"`
}

func (h *handler) scaleJob(ctx context.Context, name string, in scaleBody, m api.WriteMeta) (*api.Registered, error) {
	if in.Count == nil {
		return nil, api.Errorf(api.CodeInvalid, `Count is required, for example {"Count": 3}`)
	}
	return h.cluster.ScaleJob(ctx, name, api.ScaleRequest{Task: in.Task, Count: *in.Count, CheckIndex: in.CheckIndex},
		m)
}

// JobHistory implements api.History.
func (c *Client) JobHistory(ctx context.Context, name string, q api.Query) ([]*api.Revision, api.ReadMeta, error) {
	return get[[]*api.Revision](ctx, c, routeJobHistory.path(name), q)
}

// TagVersion implements api.History.
func (c *Client) TagVersion(ctx context.Context, name string, r api.TagRequest, w api.WriteMeta) (*api.Job, error) {
	return post[*api.Job](ctx, c, routeTagJob.path(name), r, w)
}

// RevertJob implements api.History.
func (c *Client) RevertJob(ctx context.Context, name string, r api.RevertRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, routeRevertJob.path(name), r, w)
}

// ScaleJob implements api.History.
func (c *Client) ScaleJob(ctx context.Context, name string, r api.ScaleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, routeScaleJob.path(name), r, w)
}

// RestartJob implements api.History.
func (c *Client) RestartJob(ctx context.Context, name string, r api.RestartRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, routeRestartJob.path(name), r, w)
}

// DispatchJob implements api.Dispatches.
func (c *Client) DispatchJob(ctx context.Context, name string, r api.DispatchRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, routeDispatchJob.path(name), r, w)
}

// OpenConsole implements api.Dispatches.
func (c *Client) OpenConsole(ctx context.Context, name string, r api.ConsoleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, routeOpenConsole.path(name), r, w)
}
