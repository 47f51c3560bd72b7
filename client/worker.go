package client

import (
	"context"

	"cube/api"
	"cube/internal/lib/rpc"
)

// Ping implements rpc.Worker. A reply proves that the client is alive.
func (c *Client) Ping(ctx context.Context) error { return ctx.Err() }

// Stats returns the current load of the node.
func (c *Client) Stats(ctx context.Context) (*api.NodeLoad, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	load, err := c.cfg.Machine.Load(c.cfg.DataDir)
	if err != nil {
		return nil, api.Errorf(api.CodeInternal, "failed to measure resource usage on node %s: %w", c.cfg.Name, err)
	}
	return load, nil
}

// AccessLog implements rpc.Worker.
func (c *Client) AccessLog(ctx context.Context, q *rpc.AccessLogQuery) (*rpc.AccessLog, error) {
	if c.cfg.AccessLog == nil {
		return nil, api.Errorf(api.CodeNotSupported, "this node has no edge process")
	}
	return c.cfg.AccessLog(ctx, q)
}

// RequestTotals reads the edge process's request counters for the named services.
func (c *Client) RequestTotals(ctx context.Context, services []string) (map[string]rpc.RequestTotal, error) {
	if c.cfg.EdgeProcess == nil {
		return nil, api.Errorf(api.CodeNotSupported, "this node has no edge process")
	}
	return c.cfg.EdgeProcess.RequestTotals(ctx, services)
}
