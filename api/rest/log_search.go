package rest

import (
	"context"
	"iter"

	"cube/api"
	"cube/internal/lib/httpio"
)

// SearchLogs implements api.LogSearcher.
func (c *Client) SearchLogs(ctx context.Context, job string, q api.LogSearch) (iter.Seq[api.LogEntry], error) {
	body, err := c.Download(ctx, expand("/v1/jobs/{name}/log-search", job)+httpio.LogSearchQuery(q))
	if err != nil {
		return nil, err
	}
	return httpio.ReadLogEntries(body), nil
}
