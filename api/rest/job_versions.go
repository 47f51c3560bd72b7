package rest

import (
	"context"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

func (h *handler) historyRoutes(r chi.Router) {
	r.Get("/jobs/{name}/history", list(h, "name", h.cluster.JobHistory))
	r.Post("/jobs/{name}/tag", writeBody("name", h.cluster.TagVersion))
	r.Post("/jobs/{name}/revert", writeBody("name", h.cluster.RevertJob))
	r.Post("/jobs/{name}/scale", writeBody("name", h.scaleJob))
	r.Post("/jobs/{name}/restart", writeBody("name", h.cluster.RestartJob))
	r.Post("/jobs/{name}/dispatch", writeBody("name", h.cluster.DispatchJob))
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
	return get[[]*api.Revision](ctx, c, path("jobs", name, "history"), q)
}

// TagVersion implements api.History.
func (c *Client) TagVersion(ctx context.Context, name string, r api.TagRequest, w api.WriteMeta) (*api.Job, error) {
	return post[*api.Job](ctx, c, path("jobs", name, "tag"), r, w)
}

// RevertJob implements api.History.
func (c *Client) RevertJob(ctx context.Context, name string, r api.RevertRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, path("jobs", name, "revert"), r, w)
}

// ScaleJob implements api.History.
func (c *Client) ScaleJob(ctx context.Context, name string, r api.ScaleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, path("jobs", name, "scale"), r, w)
}

// RestartJob implements api.History.
func (c *Client) RestartJob(ctx context.Context, name string, r api.RestartRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, path("jobs", name, "restart"), r, w)
}

// DispatchJob implements api.Dispatches.
func (c *Client) DispatchJob(ctx context.Context, name string, r api.DispatchRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, path("jobs", name, "dispatch"), r, w)
}
