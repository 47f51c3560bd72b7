package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) jobRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/jobs", summary: "List jobs",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.list",
		handler: listAll(h, h.cluster.ListJobs),
	}, {
		Pattern: "POST /v1/jobs", summary: "Submit a task file or a job",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "job.submit",
		signature: api.Cluster.RegisterJobs, body: requiredBody,
		handler: http.HandlerFunc(h.registerJobs),
	}, {
		Pattern: "POST /v1/validate", summary: "Validate jobs and fill in their defaults",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.validate", forwarding: neverForward,
		signature: api.Cluster.ValidateJobs, body: requiredBody,
		handler: http.HandlerFunc(h.validateJobs),
	}, {
		Pattern: "GET /v1/jobs/{name}", summary: "Get a job",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: read(h, "name", h.cluster.Job),
	}, {
		Pattern: "GET /v1/jobs/{name}/versions", summary: "List a job's versions",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		query:   pagingParameters,
		handler: list(h, "name", h.cluster.JobVersions),
	}, {
		Pattern: "GET /v1/jobs/{name}/allocations", summary: "List a job's instances",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", h.cluster.JobAllocations),
	}, {
		Pattern: "GET /v1/jobs/{name}/evaluations", summary: "List a job's evaluations",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", h.cluster.JobEvaluations),
	}, {
		Pattern: "POST /v1/jobs/{name}/stop", summary: "Stop a job",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.stop",
		handler: writeOptions("name", h.cluster.StopJob),
	}, {
		Pattern: "POST /v1/jobs/{name}/purge", summary: "Delete a stopped job",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.purge",
		signature: api.Cluster.PurgeJob,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.PurgeJob(ctx, param(r, "name"), m)
		}),
	}}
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
	return post[*api.Registered](ctx, c, "/v1/jobs", s, w)
}

// ValidateJobs implements api.Jobs.
func (c *Client) ValidateJobs(ctx context.Context, s api.Submission) (*api.Validation, error) {
	return post[*api.Validation](ctx, c, "/v1/validate", s, api.WriteMeta{})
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
