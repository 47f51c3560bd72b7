package client

import (
	"context"

	"cube/api"
	"cube/client/instance"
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

// Usage returns the resource usage, check results and hook statuses of the given allocations. Usage includes sidecars
// and hooks. Allocations with nothing to report are omitted.
func (c *Client) Usage(ctx context.Context, allocations []api.ID) ([]api.AllocationUsage, error) {
	var targets []meterTarget
	found := map[api.ID]*api.AllocationUsage{}
	err := c.runner.postAndWait(ctx, func() {
		for _, id := range allocations {
			if a := c.runner.allocs[id]; a != nil && !a.Ended() {
				p := c.runner.policy(a)
				found[id] = &api.AllocationUsage{ID: id, Checks: a.CheckStatuses(p), Parts: a.HookStatuses(p)}
				targets = append(targets, c.runner.meterTargets(a)...)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	for _, u := range c.meter.measure(ctx, targets) {
		sum := found[u.ID]
		sum.CPU += u.CPU
		sum.Memory += u.Memory
		if u.At.After(sum.At) {
			sum.At = u.At
		}
	}
	var all []api.AllocationUsage
	for _, id := range allocations {
		if u := found[id]; u != nil && (!u.At.IsZero() || len(u.Checks)+len(u.Parts) > 0) {
			all = append(all, *u)
			delete(found, id)
		}
	}
	return all, nil
}

// meterTargets returns the allocation's running instances, including hooks.
func (r *runner) meterTargets(a *instance.Allocation) (out []meterTarget) {
	d := r.drivers[a.Driver()]
	if d == nil {
		return nil
	}
	if a.Stage() == instance.StageRunning {
		out = append(out, meterTarget{Driver: d.Driver, Handle: a.Instance()})
	}
	for _, h := range a.Hooks() {
		if h.Stage() == instance.StageRunning {
			out = append(out, meterTarget{Driver: d.Driver, Handle: h.Instance()})
		}
	}
	return out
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
