package httpapi

import (
	"context"

	"cube/api"
)

func (h *handler) historyRoutes(service api.History) []Route {
	return []Route{{
		Pattern: "GET /v1/jobs/{name}/history", summary: "List a job's versions with their changes",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", service.JobHistory),
	}, {
		Pattern: "POST /v1/jobs/{name}/tag", summary: "Tag a version of a job",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.tag",
		handler: writeBody("name", service.TagVersion),
	}, {
		Pattern: "POST /v1/jobs/{name}/revert", summary: "Revert a job, and the other jobs of its run",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.revert",
		handler: writeBody("name", service.RevertJob),
	}, {
		Pattern: "POST /v1/jobs/{name}/revert/plan", summary: "Show what a revert would change",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.plan",
		signature: service.PlanRevert,
		handler:   writeBody("name", planRevert(service)),
	}, {
		Pattern: "POST /v1/jobs/{name}/scale", summary: "Change a task's instance count",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.scale",
		handler: writeBody("name", scaleJob(service)),
	}, {
		Pattern: "POST /v1/jobs/{name}/restart", summary: "Replace a job's instances",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.restart",
		handler: writeBody("name", service.RestartJob),
	}}
}

func planRevert(service api.History) writeFunc[api.RevertRequest, *api.RevertPlan] {
	return func(ctx context.Context, name string, r api.RevertRequest, _ api.WriteMeta) (*api.RevertPlan, error) {
		return service.PlanRevert(ctx, name, r)
	}
}

// scaleBody is the request body for POST /v1/jobs/NAME/scale. Unlike api.ScaleRequest, it can distinguish an omitted
// count from a count of 0.
type scaleBody struct {
	Task       string  `json:",omitempty"` // optional if the job has only one task
	Count      *int    // required
	CheckIndex *uint64 `json:",omitempty"` // see RevertRequest.CheckIndex
}

func scaleJob(service api.History) writeFunc[scaleBody, *api.Registered] {
	return func(ctx context.Context, name string, in scaleBody, m api.WriteMeta) (*api.Registered, error) {
		if in.Count == nil {
			return nil, api.Errorf(api.CodeInvalid, `Count is required, for example {"Count": 3}`)
		}
		return service.ScaleJob(ctx, name, api.ScaleRequest{Task: in.Task, Count: *in.Count, CheckIndex: in.CheckIndex},
			m)
	}
}

func (h *handler) dispatchRoutes(service api.Dispatches) []Route {
	return []Route{{
		Pattern: "POST /v1/jobs/{name}/console", summary: "Prepare a fresh container of a task",
		Capability: api.CapExec, Scope: ScopeName, Action: "job.console",
		handler: writeBody("name", service.OpenConsole),
	}, {
		Pattern: "POST /v1/jobs/{name}/dispatch", summary: "Launch a parameterized or periodic job",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.dispatch",
		handler: writeBody("name", service.DispatchJob),
	}}
}
