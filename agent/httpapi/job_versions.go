package httpapi

import (
	"context"

	"cube/api"
)

func (h *handler) historyRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/jobs/{name}/history", summary: "List a job's versions with their changes",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", h.cluster.JobHistory),
	}, {
		Pattern: "POST /v1/jobs/{name}/tag", summary: "Tag a version of a job",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.tag",
		handler: writeBody("name", h.cluster.TagVersion),
	}, {
		Pattern: "POST /v1/jobs/{name}/revert", summary: "Revert a job to an earlier version",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.revert",
		handler: writeBody("name", h.cluster.RevertJob),
	}, {
		Pattern: "POST /v1/jobs/{name}/scale", summary: "Change a task's instance count",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.scale",
		handler: writeBody("name", h.scaleJob),
	}, {
		Pattern: "POST /v1/jobs/{name}/restart", summary: "Replace a job's instances",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.restart",
		handler: writeBody("name", h.cluster.RestartJob),
	}, {
		Pattern: "POST /v1/jobs/{name}/console", summary: "Prepare a fresh container of a task",
		Capability: api.CapExec, Scope: ScopeName, Action: "job.console",
		handler: writeBody("name", h.cluster.OpenConsole),
	}, {
		Pattern: "POST /v1/jobs/{name}/dispatch", summary: "Launch a parameterized or periodic job",
		Capability: api.CapRun, Scope: ScopeName, Action: "job.dispatch",
		handler: writeBody("name", h.cluster.DispatchJob),
	}}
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
