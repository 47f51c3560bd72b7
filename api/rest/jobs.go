package rest

import (
	"context"

	"cube/api"
)

// RegisterJobs implements api.Jobs.
func (c *Client) RegisterJobs(ctx context.Context, s api.Submission, w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, "/v1/jobs", c.withDefaults(s), w)
}

// ValidateJobs implements api.Jobs.
func (c *Client) ValidateJobs(ctx context.Context, s api.Submission) (*api.Validation, error) {
	return post[*api.Validation](ctx, c, "/v1/validate", c.withDefaults(s), api.WriteMeta{})
}

// StopJob implements api.Jobs.
func (c *Client) StopJob(ctx context.Context, name string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	return post[*api.EvaluationView](ctx, c, expand("/v1/jobs/{name}/stop", name), r, w)
}

// PurgeJob implements api.Jobs.
func (c *Client) PurgeJob(ctx context.Context, name string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/jobs/{name}/purge", name), struct{}{}, w)
	return err
}

// ListJobs implements api.Jobs.
func (c *Client) ListJobs(ctx context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
	return get[[]*api.JobSummary](ctx, c, "/v1/jobs", q)
}

// Job implements api.Jobs.
func (c *Client) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	return get[*api.JobStatus](ctx, c, expand("/v1/jobs/{name}", name), q)
}

// JobVersions implements api.Jobs.
func (c *Client) JobVersions(ctx context.Context, name string, q api.Query) ([]*api.Job, api.ReadMeta, error) {
	return get[[]*api.Job](ctx, c, expand("/v1/jobs/{name}/versions", name), q)
}

// JobAllocations implements api.Jobs.
func (c *Client) JobAllocations(ctx context.Context, name string,
	q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, expand("/v1/jobs/{name}/allocations", name), q)
}

// JobEvaluations implements api.Jobs.
func (c *Client) JobEvaluations(ctx context.Context, name string,
	q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return get[[]*api.EvaluationView](ctx, c, expand("/v1/jobs/{name}/evaluations", name), q)
}

// FormatFile implements api.TaskFiles.
func (c *Client) FormatFile(ctx context.Context, f api.TaskFile) (*api.TaskFile, error) {
	return post[*api.TaskFile](ctx, c, "/v1/fmt", f, api.WriteMeta{})
}

// FileVariables implements api.TaskFiles.
func (c *Client) FileVariables(ctx context.Context, f api.TaskFile) ([]api.Variable, error) {
	return post[[]api.Variable](ctx, c, "/v1/variables", f, api.WriteMeta{})
}
