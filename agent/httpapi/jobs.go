package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) jobRoutes(service api.Jobs) []Route {
	return []Route{{
		Pattern: "GET /v1/jobs", summary: "List jobs",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.list",
		handler: listAll(h, service.ListJobs),
	}, {
		Pattern: "POST /v1/jobs", summary: "Submit a task file or a job",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "job.submit",
		signature: service.RegisterJobs, body: requiredBody,
		handler: registerJobs(service),
	}, {
		Pattern: "POST /v1/validate", summary: "Validate jobs and fill in their defaults",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.validate", forwarding: neverForward,
		signature: service.ValidateJobs, body: requiredBody,
		handler: validateJobs(service),
	}, {
		Pattern: "GET /v1/jobs/{name}", summary: "Get a job",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: read(h, "name", service.Job),
	}, {
		Pattern: "GET /v1/jobs/{name}/versions", summary: "List a job's versions",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		query:   pagingParameters,
		handler: list(h, "name", service.JobVersions),
	}, {
		Pattern: "GET /v1/jobs/{name}/allocations", summary: "List a job's instances",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", service.JobAllocations),
	}, {
		Pattern: "GET /v1/jobs/{name}/evaluations", summary: "List a job's evaluations",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", service.JobEvaluations),
	}, {
		Pattern: "POST /v1/jobs/{name}/stop", summary: "Stop a job",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.stop",
		handler: writeOptions("name", service.StopJob),
	}, {
		Pattern: "POST /v1/jobs/{name}/purge", summary: "Delete a stopped job",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.purge",
		signature: service.PurgeJob,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.PurgeJob(ctx, httpio.Param(r, "name"), m)
		}),
	}}
}

func registerJobs(service api.Jobs) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (*api.Registered, error) {
			s, err := readSubmission(w, r)
			if err != nil {
				return nil, err
			}
			return service.RegisterJobs(ctx, s, m)
		})(w, r)
	}
}

func validateJobs(service api.Jobs) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (*api.Validation, error) {
			s, err := readSubmission(w, r)
			if err != nil {
				return nil, err
			}
			return service.ValidateJobs(ctx, s)
		})(w, r)
	}
}

func readSubmission(w http.ResponseWriter, r *http.Request) (api.Submission, error) {
	var s api.Submission
	if err := httpio.ReadJSON(w, r, &s); err != nil {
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

func (h *handler) taskFileRoutes(service api.TaskFiles) []Route {
	return []Route{{
		Pattern: "POST /v1/fmt", summary: "Format a task file",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.format", forwarding: neverForward,
		signature: service.FormatFile,
		handler:   writeBody("", withoutMeta(service.FormatFile)),
	}, {
		Pattern: "POST /v1/variables", summary: "List the variables of a task file",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.variables", forwarding: neverForward,
		signature: service.FileVariables,
		handler:   writeBody("", withoutMeta(service.FileVariables)),
	}}
}
