package network

import (
	"context"
	"slices"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/runner"
)

func wantsWebPort(p api.Port) bool { return len(p.WebPorts("")) > 0 }

// ClaimWebPorts must be called before an instance of t starts. If the edge doesn't yield, the start fails later.
func (c *Connector) ClaimWebPorts(ctx context.Context, t *api.Task) {
	if slices.ContainsFunc(t.Ports, wantsWebPort) {
		c.SyncWebPorts(ctx)
	}
}

// Feature gives the edge its ports back as soon as an instance has let go of them.
func (c *Connector) Feature() *runner.Feature {
	return &runner.Feature{Retained: func(r *runner.Loop, a *instance.Allocation) {
		if ctx := r.Context(); len(webPortsOf(r, a)) > 0 {
			r.Go(func(*runner.Handle) { c.SyncWebPorts(ctx) })
		}
	}}
}

// SyncWebPorts tells the edge whether the node's instances want the ports 80 and 443.
func (c *Connector) SyncWebPorts(ctx context.Context) {
	if c.cfg.YieldEdgePorts == nil {
		return
	}
	c.yielding.Lock()
	defer c.yielding.Unlock()
	var wanted []api.Port
	err := c.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		for a := range r.Allocations() {
			if !a.Ended() {
				wanted = append(wanted, webPortsOf(r, a)...)
			}
		}
	})
	if err == nil && c.cfg.YieldEdgePorts(ctx, wanted) {
		c.cfg.EdgeChanged()
	}
}

func webPortsOf(r *runner.Loop, a *instance.Allocation) (ports []api.Port) {
	if t := r.Task(a); t != nil {
		for _, p := range t.Ports {
			if wantsWebPort(p) {
				ports = append(ports, p)
			}
		}
	}
	return ports
}
