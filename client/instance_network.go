package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
)

// instanceNetwork describes how an allocation's instances are connected.
func instanceNetwork(j *api.Job, a *instance.Allocation, t *api.Task, n *api.Node) driver.Network {
	job := a.Job
	if j != nil {
		job = cmp.Or(j.Parent, job)
	}
	network := driver.Network{Address: n.PortAddress(), Alias: n.LoopbackAlias(), Ports: a.Ports,
		Public: t.PublicPorts(), Metadata: t.Metadata, Caller: fmt.Sprint(a.Slot, ".", api.ServiceName(job, a.Task))}
	network.Restricted = t.RestrictsCallers()
	for _, port := range t.Ports {
		if port.UDP() {
			network.UDP = append(network.UDP, port.Label)
		}
	}
	return network
}

// startInstance calls the driver. If the program will use the machine's own network, it first closes the private ports.
// Drivers for containers do that themselves.
func (c *Client) startInstance(ctx context.Context, d driver.Driver, cfg *driver.Config, progress driver.Progress,
) (driver.Handle, time.Time, error) {
	// A node may only find out that its kernel rejects the rules when it starts its first instance.
	if c.cfg.PrivateNetwork != nil && cfg.Restricted {
		if bridge, err := c.cfg.PrivateNetwork.Bridge(ctx); bridge == nil {
			return driver.Handle{}, time.Time{}, cmp.Or(err,
				errors.New(`the node can't enforce a port's "allow". See 'cube node status'`))
		}
	}
	if c.cfg.PrivateNetwork != nil && api.TraitsOf(d.Name()).HostNetwork && len(cfg.Ports) > 0 {
		_, settled, err := c.cfg.PrivateNetwork.Attach(ctx, cfg.Member(cfg.Key), nil)
		if err != nil {
			return driver.Handle{}, time.Time{}, err
		}
		defer settled()
	}
	return d.Start(ctx, cfg, progress)
}

// syncPrograms tells the private network which programs have ports in the machine's own network.
func (c *Client) syncPrograms(ctx context.Context) {
	if c.cfg.PrivateNetwork == nil {
		return
	}
	err := c.cfg.PrivateNetwork.Sync(ctx, false, func() (members []driver.Member, err error) {
		err = c.runner.postAndWait(ctx, func() { members = c.runner.programs() })
		return members, err
	})
	if err != nil {
		c.log.Debug("failed to update the private ports", "error", err)
	}
}

func (r *runner) programs() (members []driver.Member) {
	for _, a := range r.allocs {
		switch {
		case !api.TraitsOf(a.Driver).HostNetwork || len(a.Ports) == 0 || a.Ended():
		case a.Busy == instance.OpStart: // This keeps an attached member, but closes no port that Attach has refused.
			members = append(members, driver.Member{Key: a.Key()})
		case a.HasInstance():
			t := cmp.Or(r.spec(a).task(a.Task), &api.Task{})
			network := instanceNetwork(nil, a, t, r.c.describe())
			members = append(members, network.Member(a.Instance.Key))
		}
	}
	return members
}
