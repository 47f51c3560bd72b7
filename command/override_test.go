package command

import (
	"context"
	"io"

	"cube/api"
)

// onJob overrides Job.
type onJob struct {
	api.Cluster
	f func(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error)
}

func (c onJob) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	return c.f(ctx, name, q)
}

// onLogs overrides Logs.
type onLogs struct {
	api.Cluster
	f func(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error)
}

func (c onLogs) Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	return c.f(ctx, id, r)
}

// onRegister overrides RegisterJobs.
type onRegister struct {
	api.Cluster
	f func(ctx context.Context, s api.Submission, w api.WriteMeta) (*api.Registered, error)
}

func (c onRegister) RegisterJobs(ctx context.Context, s api.Submission, w api.WriteMeta) (*api.Registered, error) {
	return c.f(ctx, s, w)
}

// onEvents overrides Events.
type onEvents struct {
	api.Cluster
	f func(ctx context.Context, r api.EventRequest, take func(api.EventBatch) error) error
}

func (c onEvents) Events(ctx context.Context, r api.EventRequest, take func(api.EventBatch) error) error {
	return c.f(ctx, r, take)
}

// editJobs changes each job status that c returns.
func editJobs(c api.Cluster, edit func(*api.JobStatus)) api.Cluster {
	return onJob{c, func(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
		status, meta, err := c.Job(ctx, name, q)
		if err == nil {
			edit(status)
		}
		return status, meta, err
	}}
}

// failLogs makes the logs of one allocation fail.
func failLogs(c api.Cluster, allocation string, err error) api.Cluster {
	return onLogs{c, func(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
		if id == allocation {
			return nil, err
		}
		return c.Logs(ctx, id, r)
	}}
}
