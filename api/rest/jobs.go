package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) jobRoutes(r *router) {
	r.handle(routeJobs, listAll(h, h.cluster.ListJobs))
	r.handle(routeSubmit, h.registerJobs)
	r.handle(routeValidate, h.validateJobs)
	r.handle(routeJob, read(h, "name", h.cluster.Job))
	r.handle(routeJobVersions, list(h, "name", h.cluster.JobVersions))
	r.handle(routeJobAllocs, list(h, "name", h.cluster.JobAllocations))
	r.handle(routeJobEvals, list(h, "name", h.cluster.JobEvaluations))
	r.handle(routeStopJob, writeOptions("name", h.cluster.StopJob))
	r.handle(routePurgeJob, write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
		return struct{}{}, h.cluster.PurgeJob(ctx, param(r, "name"), m)
	}))
}

func (h *handler) registerJobs(w http.ResponseWriter, r *http.Request) {
	write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (*api.Registered, error) {
		s, err := readSubmission(w, r)
		if err != nil {
			return nil, err
		}
		return h.cluster.RegisterJobs(ctx, s, m)
	})(w, r)
}

func (h *handler) validateJobs(w http.ResponseWriter, r *http.Request) {
	write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.Validation, error) {
		s, err := readSubmission(w, r)
		if err != nil {
			return nil, err
		}
		return h.cluster.ValidateJobs(ctx, s)
	})(w, r)
}

func readSubmission(w http.ResponseWriter, r *http.Request) (api.Submission, error) {
	var s api.Submission
	if err := readJSON(w, r, &s); err != nil {
		return s, err
	}
	switch {
	case s.Job != nil && s.Source != "":
		return s, api.Errorf(api.CodeInvalid, "the request body must contain either Source or Job, not both")
	case s.Job == nil && s.Source == "":
		return s, api.Errorf(api.CodeInvalid,
			`the request body must contain {"Source": "task \"web\" { ... }"} or {"Job": {...}}`)
	case len(s.Source) > api.MaxSourceBytes:
		return s, api.Errorf(api.CodeTooLarge, "the task file is %d bytes; the limit is %d", len(s.Source),
			api.MaxSourceBytes)
	}
	return s, nil
}

// RegisterJobs implements api.Jobs.
func (c *Client) RegisterJobs(ctx context.Context, s api.Submission, w api.WriteMeta) (*api.Registered, error) {
	return post[*api.Registered](ctx, c, routeSubmit.path(), s, w)
}

// ValidateJobs implements api.Jobs.
func (c *Client) ValidateJobs(ctx context.Context, s api.Submission) (*api.Validation, error) {
	return post[*api.Validation](ctx, c, routeValidate.path(), s, api.WriteMeta{})
}

// StopJob implements api.Jobs.
func (c *Client) StopJob(ctx context.Context, name string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	return post[*api.EvaluationView](ctx, c, routeStopJob.path(name), r, w)
}

// PurgeJob implements api.Jobs.
func (c *Client) PurgeJob(ctx context.Context, name string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, routePurgeJob.path(name), struct{}{}, w)
	return err
}

// ListJobs implements api.Jobs.
func (c *Client) ListJobs(ctx context.Context, q api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
	return get[[]*api.JobSummary](ctx, c, routeJobs.path(), q)
}

// Job implements api.Jobs.
func (c *Client) Job(ctx context.Context, name string, q api.Query) (*api.JobStatus, api.ReadMeta, error) {
	return get[*api.JobStatus](ctx, c, routeJob.path(name), q)
}

// JobVersions implements api.Jobs.
func (c *Client) JobVersions(ctx context.Context, name string, q api.Query) ([]*api.Job, api.ReadMeta, error) {
	return get[[]*api.Job](ctx, c, routeJobVersions.path(name), q)
}

// JobAllocations implements api.Jobs.
func (c *Client) JobAllocations(ctx context.Context, name string,
	q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, routeJobAllocs.path(name), q)
}

// JobEvaluations implements api.Jobs.
func (c *Client) JobEvaluations(ctx context.Context, name string,
	q api.Query) ([]*api.EvaluationView, api.ReadMeta, error) {
	return get[[]*api.EvaluationView](ctx, c, routeJobEvals.path(name), q)
}
