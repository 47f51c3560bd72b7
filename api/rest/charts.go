package rest

import (
	"context"
	"time"

	"cube/api"
)

// JobCharts returns the recent measurements of a job's tasks and routes. The runs of a periodic or parameterized job
// count toward that job.
func (c *Client) JobCharts(ctx context.Context, name string, last time.Duration) (*api.Charts, error) {
	return c.charts(ctx, expand("/v1/jobs/{name}/charts", name), last)
}

// NodeCharts returns the recent measurements of a whole machine, including programs that Cube did not start.
func (c *Client) NodeCharts(ctx context.Context, id string, last time.Duration) (*api.Charts, error) {
	return c.charts(ctx, expand("/v1/nodes/{id}/charts", id), last)
}

func (c *Client) charts(ctx context.Context, path string, last time.Duration) (*api.Charts, error) {
	charts, _, err := get[*api.Charts](ctx, c, path+"?last="+last.String(), api.Query{})
	return charts, err
}

// JobPaths returns a job's requests by path. It asks the edges, which count the last 30 to 60 minutes in memory.
func (c *Client) JobPaths(ctx context.Context, job string) (*api.Paths, error) {
	paths, _, err := get[*api.Paths](ctx, c, expand("/v1/jobs/{name}/paths", job), api.Query{})
	return paths, err
}
