package rest

import (
	"context"

	"cube/api"
)

// RegisterJobs submits a task file or a job, like 'cube task run'. It stores all jobs or none, and a job that has not
// changed keeps its version. It doesn't wait for the instances: pass the result's Jobs to [Client.Wait].
//
// In a task literal, zero means the default of a task file, so a name and an image are enough. A task that comes from
// [api.DefaultTask] or from the servers is sent as it is, even with a count of 0.
func (c *Client) RegisterJobs(ctx context.Context, s api.Submission, w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, "/v1/jobs", c.withDefaults(s), w)
}

// ValidateJobs checks a submission, and returns its jobs with their defaults. It stores nothing. For a mistake in a
// task file, [api.DetailsOf] returns the position.
func (c *Client) ValidateJobs(ctx context.Context, s api.Submission) (*api.Validation, error) {
	return post[*api.Validation](ctx, c, "/v1/validate", c.withDefaults(s), api.WriteMeta{})
}

// StopJob tells all of a job's instances to stop, and doesn't wait for them. The job keeps its versions and volumes. To
// start it again, submit it.
func (c *Client) StopJob(ctx context.Context, name string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	return post[*api.EvaluationView](ctx, c, expand("/v1/jobs/{name}/stop", name), r, w)
}

// PurgeJob deletes a stopped job along with its versions, allocations and evaluations. It returns [api.CodeConflict] if
// the job is not stopped or any of its instances may still be running.
func (c *Client) PurgeJob(ctx context.Context, name string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/jobs/{name}/purge", name), struct{}{}, w)
	return err
}

// ListJobs returns a summary of each job that the caller can see. [api.Query.Prefix] filters by full name.
func (c *Client) ListJobs(ctx context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
	return get[[]*api.JobSummary](ctx, c, "/v1/jobs", q)
}

// Job returns a job's current version with its instances, deployment and readiness, or [api.CodeNotFound].
func (c *Client) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	return get[*api.JobStatus](ctx, c, expand("/v1/jobs/{name}", name), q)
}

// JobVersions returns a job's retained versions, newest first.
func (c *Client) JobVersions(ctx context.Context, name string, q api.Query) ([]*api.Job, api.ReadMeta, error) {
	return get[[]*api.Job](ctx, c, expand("/v1/jobs/{name}/versions", name), q)
}

// JobAllocations returns a job's instances, including those that have ended and are still retained.
func (c *Client) JobAllocations(ctx context.Context, name string,
	q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, expand("/v1/jobs/{name}/allocations", name), q)
}

// JobEvaluations returns the scheduler's evaluations of a job, newest first.
func (c *Client) JobEvaluations(ctx context.Context, name string,
	q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return get[[]*api.EvaluationView](ctx, c, expand("/v1/jobs/{name}/evaluations", name), q)
}

// FormatFile returns the file as 'cube task fmt' would write it.
func (c *Client) FormatFile(ctx context.Context, f api.TaskFile) (*api.TaskFile, error) {
	return post[*api.TaskFile](ctx, c, "/v1/fmt", f, api.WriteMeta{})
}

// FileVariables returns the variables that the file declares, in source order.
func (c *Client) FileVariables(ctx context.Context, f api.TaskFile) ([]api.Variable, error) {
	return post[[]api.Variable](ctx, c, "/v1/variables", f, api.WriteMeta{})
}
