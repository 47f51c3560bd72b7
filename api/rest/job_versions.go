package rest

import (
	"context"

	"cube/api"
)

// JobHistory returns the job's retained versions, newest first, along with the changes made in each.
func (c *Client) JobHistory(ctx context.Context, name string, q api.Query) ([]*api.Revision, api.ReadMeta, error) {
	return get[[]*api.Revision](ctx, c, expand("/v1/jobs/{name}/history", name), q)
}

// TagVersion tags a job version, protecting it from garbage collection. If the tag is already on another version, it is
// moved. If Remove is set, the tag is removed instead. TagVersion returns the updated version.
func (c *Client) TagVersion(ctx context.Context, name string, r api.TagRequest, w api.WriteMeta) (*api.Job, error) {
	return post[*api.Job](ctx, c, expand("/v1/jobs/{name}/tag", name), r, w)
}

// PlanRevert returns what [Client.RevertJob] would change, and changes nothing.
func (c *Client) PlanRevert(ctx context.Context, name string, r api.RevertRequest) (*api.RevertPlan, error) {
	return post[*api.RevertPlan](ctx, c, expand("/v1/jobs/{name}/revert/plan", name), r, api.WriteMeta{})
}

// RevertJob registers a copy of an earlier version as a new version, and does the same for the other jobs that the
// undone runs have changed. The named job comes first in the result. Reverting a stopped job also starts it.
func (c *Client) RevertJob(ctx context.Context, name string, r api.RevertRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/revert", name), r, w)
}

// ScaleJob changes a task's count without disturbing the instances that remain.
func (c *Client) ScaleJob(ctx context.Context, name string, r api.ScaleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/scale", name), r, w)
}

// RestartJob replaces instances without changing their specification. The restart is deployed as a new version, so each
// task's update block applies. RestartJob returns [api.CodeConflict] if another deployment is in progress.
func (c *Client) RestartJob(ctx context.Context, name string, r api.RestartRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/restart", name), r, w)
}

// DispatchJob immediately launches a parameterized or periodic job and returns the child job. If the request ID has
// already been used, the Changed field in the result is false. DispatchJob returns [api.CodeConflict] if the job is
// stopped, has too many unfinished children, or prohibits overlap and is already running. It returns [api.CodeInvalid]
// if the request is not valid for the job. The request may choose a node and a size; see [Client.JobOffers]. To learn
// the outcome, use [Client.Wait] for one run, or [Client.JobResults] for many.
func (c *Client) DispatchJob(ctx context.Context, name string, r api.DispatchRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/dispatch", name), r, w)
}

// OpenConsole launches a one-off job for a fresh container of one of the job's tasks, and returns that job. Once it has
// an allocation, call Exec with [api.ExecRequest.Fresh] to start the container. The job is deleted when the command has
// ended, or if nobody calls Exec.
func (c *Client) OpenConsole(ctx context.Context, name string, r api.ConsoleRequest,
	w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, expand("/v1/jobs/{name}/console", name), r, w)
}
