package rest

import (
	"context"
	"iter"

	"cube/api"
	"cube/internal/lib/httpio"
)

// SearchLogs searches the logs of a job's present and past instances. It returns the matching lines, oldest first,
// mixed with notices about what is missing. The caller must range over them once, or cancel ctx.
func (c *Client) SearchLogs(ctx context.Context, job string, q api.LogSearch) (iter.Seq[api.LogEntry], error) {
	body, err := c.Download(ctx, expand("/v1/jobs/{name}/log-search", job)+httpio.LogSearchQuery(q))
	if err != nil {
		return nil, err
	}
	return httpio.ReadLogEntries(body), nil
}
