package client

import (
	"context"

	"cube/api"
	"cube/client/instance"
)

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
