package rest

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"cube/api"
)

func (h *handler) jobBrowsingRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/job-summaries", summary: "List job summaries",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "job.list",
		signature: api.Cluster.JobSummaries, query: pagingParameters + " status search parent sort",
		handler: readFiltered(h, "", parseJobFilter,
			func(ctx context.Context, _ string, f api.JobFilter, q api.Query) (*api.JobPage, api.ReadMeta, error) {
				return h.cluster.JobSummaries(ctx, f, q)
			}),
	}, {
		Pattern: "GET /v1/jobs/{name}/overview", summary: "Get a summary of a job",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: read(h, "name", h.cluster.JobOverview),
	}, {
		Pattern: "GET /v1/jobs/{name}/instances", summary: "List a job's current instances",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: api.Cluster.JobInstances, query: instanceFilterParameters,
		handler: readFiltered(h, "name", parseInstanceFilter, h.cluster.JobInstances),
	}, {
		Pattern: "GET /v1/jobs/{name}/lanes", summary: "Get a job's placement history",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: api.Cluster.JobLanes, query: instanceFilterParameters,
		handler: readFiltered(h, "name", parseInstanceFilter, h.cluster.JobLanes),
	}, {
		Pattern: "GET /v1/jobs/{name}/placement", summary: "Explain where one task can run",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		signature: api.Cluster.JobPlacement, query: "task node instance:integer",
		handler: readFiltered(h, "name", parseInstanceFilter, h.cluster.JobPlacement),
	}, {
		Pattern: "GET /v1/jobs/{name}/changes", summary: "List the changes to a job",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		query:   pagingParameters,
		handler: read(h, "name", h.cluster.JobChanges),
	}}
}

// readFiltered is like read, but for an endpoint that has its own query parameters.
func readFiltered[F, T any](h *handler, key string, parse func(url.Values) (F, error),
	f func(context.Context, string, F, api.Query) (T, api.ReadMeta, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		filter, err := parse(r.URL.Query())
		if err != nil {
			WriteError(w, err)
			return
		}
		read(h, key, func(ctx context.Context, id string, q api.Query) (T, api.ReadMeta, error) {
			return f(ctx, id, filter, q)
		}).ServeHTTP(w, r)
	}
}

func parseJobFilter(v url.Values) (api.JobFilter, error) {
	f := api.JobFilter{Status: v.Get("status"), Search: v.Get("search"), Parent: api.CanonicalName(v.Get("parent")),
		Sort: v.Get("sort")}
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

// getFiltered is like get, but also sends any non-empty query parameters.
func getFiltered[T any](ctx context.Context, c *Client, path string, parameters map[string]string,
	q api.Query) (T, api.ReadMeta, error) {
	v := queryValues(q)
	for name, value := range parameters {
		if value != "" {
			v.Set(name, value)
		}
	}
	return get[T](ctx, c, path+"?"+v.Encode(), api.Query{})
}

func instanceParameters(f api.InstanceFilter) map[string]string {
	p := map[string]string{"task": f.Task, "state": string(f.State), "node": f.Node, "sort": f.Sort}
	if f.Slot != nil {
		p["instance"] = strconv.Itoa(*f.Slot)
	}
	return p
}

// JobSummaries implements api.JobBrowser.
func (c *Client) JobSummaries(ctx context.Context, f api.JobFilter, q api.Query) (*api.JobPage, api.ReadMeta, error) {
	return getFiltered[*api.JobPage](ctx, c, "/v1/job-summaries",
		map[string]string{"status": f.Status, "search": f.Search, "parent": f.Parent, "sort": f.Sort}, q)
}

// JobOverview implements api.JobBrowser.
func (c *Client) JobOverview(ctx context.Context, name string, q api.Query) (*api.JobOverview, api.ReadMeta, error) {
	return get[*api.JobOverview](ctx, c, expand("/v1/jobs/{name}/overview", name), q)
}

// JobInstances implements api.JobBrowser.
func (c *Client) JobInstances(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.InstancePage, api.ReadMeta, error) {
	return getFiltered[*api.InstancePage](ctx, c, expand("/v1/jobs/{name}/instances", name), instanceParameters(f), q)
}

// JobLanes implements api.JobBrowser.
func (c *Client) JobLanes(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.LanePage, api.ReadMeta, error) {
	return getFiltered[*api.LanePage](ctx, c, expand("/v1/jobs/{name}/lanes", name), instanceParameters(f), q)
}

// JobPlacement implements api.JobBrowser.
func (c *Client) JobPlacement(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.PlacementReport, api.ReadMeta, error) {
	return getFiltered[*api.PlacementReport](ctx, c, expand("/v1/jobs/{name}/placement", name), instanceParameters(f),
		q)
}

// JobChanges implements api.JobBrowser.
func (c *Client) JobChanges(ctx context.Context, name string, q api.Query) (*api.ChangePage, api.ReadMeta, error) {
	return get[*api.ChangePage](ctx, c, expand("/v1/jobs/{name}/changes", name), q)
}
