package rest

import (
	"context"
	"time"

	"cube/api"
)

// JobCharts implements api.ChartReader.
func (c *Client) JobCharts(ctx context.Context, name string, last time.Duration) (*api.Charts, error) {
	return c.charts(ctx, expand("/v1/jobs/{name}/charts", name), last)
}

// NodeCharts implements api.ChartReader.
func (c *Client) NodeCharts(ctx context.Context, id string, last time.Duration) (*api.Charts, error) {
	return c.charts(ctx, expand("/v1/nodes/{id}/charts", id), last)
}

func (c *Client) charts(ctx context.Context, path string, last time.Duration) (*api.Charts, error) {
	charts, _, err := get[*api.Charts](ctx, c, path+"?last="+last.String(), api.Query{})
	return charts, err
}

// JobPaths implements api.PathReader.
func (c *Client) JobPaths(ctx context.Context, job string) (*api.Paths, error) {
	paths, _, err := get[*api.Paths](ctx, c, expand("/v1/jobs/{name}/paths", job), api.Query{})
	return paths, err
}
