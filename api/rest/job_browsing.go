package rest

import (
	"context"
	"strconv"

	"cube/api"
)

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

// JobSummaries returns a page of the job list.
func (c *Client) JobSummaries(ctx context.Context, f api.JobFilter, q api.Query) (*api.JobPage, api.ReadMeta, error) {
	return getFiltered[*api.JobPage](ctx, c, "/v1/job-summaries",
		map[string]string{"status": f.Status, "search": f.Search, "parent": f.Parent, "sort": f.Sort,
			"namespace": f.Namespace}, q)
}

// JobOverview returns a job's status without its instances.
func (c *Client) JobOverview(ctx context.Context, name string, q api.Query) (*api.JobOverview, api.ReadMeta, error) {
	return get[*api.JobOverview](ctx, c, expand("/v1/jobs/{name}/overview", name), q)
}

// JobInstances returns a page of a job's instances, including those that have not been placed.
func (c *Client) JobInstances(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.InstancePage, api.ReadMeta, error) {
	return getFiltered[*api.InstancePage](ctx, c, expand("/v1/jobs/{name}/instances", name), instanceParameters(f), q)
}

// JobLanes returns a page of a job's slots, each with its instance history.
func (c *Client) JobLanes(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.LanePage, api.ReadMeta, error) {
	return getFiltered[*api.LanePage](ctx, c, expand("/v1/jobs/{name}/lanes", name), instanceParameters(f), q)
}

// JobPlacement is like [Client.ExplainJob], but covers one task and groups the nodes.
func (c *Client) JobPlacement(ctx context.Context, name string, f api.InstanceFilter,
	q api.Query) (*api.PlacementReport, api.ReadMeta, error) {
	return getFiltered[*api.PlacementReport](ctx, c, expand("/v1/jobs/{name}/placement", name), instanceParameters(f),
		q)
}

// JobChanges returns a page of a job's versions, newest first, without their specifications.
func (c *Client) JobChanges(ctx context.Context, name string, q api.Query) (*api.ChangePage, api.ReadMeta, error) {
	return get[*api.ChangePage](ctx, c, expand("/v1/jobs/{name}/changes", name), q)
}
