package httpapi

import (
	"context"
	"net/url"

	"cube/api"
)

func (h *handler) jobBrowsingRoutes(service api.JobBrowser) []Route {
	return []Route{{
		Pattern: "GET /v1/job-summaries", summary: "List job summaries",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.list",
		signature: service.JobSummaries, query: pagingParameters + " namespace status search parent sort",
		handler: readFiltered(h, "", parseJobFilter,
			func(ctx context.Context, _ string, f api.JobFilter, q api.Query) (*api.JobPage, api.ReadMeta, error) {
				return service.JobSummaries(ctx, f, q)
			}),
	}, {
		Pattern: "GET /v1/jobs/{name}/overview", summary: "Get a summary of a job",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: read(h, "name", service.JobOverview),
	}, {
		Pattern: "GET /v1/jobs/{name}/instances", summary: "List a job's current instances",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: service.JobInstances, query: instanceFilterParameters,
		handler: readFiltered(h, "name", parseInstanceFilter, service.JobInstances),
	}, {
		Pattern: "GET /v1/jobs/{name}/lanes", summary: "Get a job's placement history",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: service.JobLanes, query: instanceFilterParameters,
		handler: readFiltered(h, "name", parseInstanceFilter, service.JobLanes),
	}, {
		Pattern: "GET /v1/jobs/{name}/placement", summary: "Explain where one task can run",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: service.JobPlacement, query: "task node instance:integer",
		handler: readFiltered(h, "name", parseInstanceFilter, service.JobPlacement),
	}, {
		Pattern: "GET /v1/jobs/{name}/changes", summary: "List the changes to a job",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		query:   pagingParameters,
		handler: read(h, "name", service.JobChanges),
	}}
}

func parseJobFilter(v url.Values) (api.JobFilter, error) {
	f := api.JobFilter{Status: v.Get("status"), Search: v.Get("search"), Parent: api.CanonicalName(v.Get("parent")),
		Sort: v.Get("sort"), Namespace: v.Get("namespace")}
	if err := checkChoice(v, "status", append(api.JobStatuses(), api.FilterProblems)...); err != nil {
		return f, err
	}
	return f, checkChoice(v, "sort", api.SortStatus, api.SortName, api.SortSubmitted)
}

func parseInstanceFilter(v url.Values) (api.InstanceFilter, error) {
	f := api.InstanceFilter{Task: v.Get("task"), State: api.InstanceState(v.Get("state")), Node: v.Get("node"),
		Sort: v.Get("sort")}
	if v.Get("instance") != "" {
		slot, err := parseCount(v, "instance")
		if err != nil {
			return f, err
		}
		f.Slot = &slot
	}
	if err := checkChoice(v, "state", api.InstanceStates()...); err != nil {
		return f, err
	}
	return f, checkChoice(v, "sort", api.SortStatus, api.SortName)
}
