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

// startInstance calls the driver. If the program will use the machine's own network, it first sets up the firewall.
// Drivers for containers do that themselves.
func (c *Client) startInstance(ctx context.Context, d driver.Driver, cfg *driver.Config, progress driver.Progress,
) (driver.Handle, time.Time, error) {
	if c.cfg.PrivateNetwork != nil {
		settled, err := c.attach(ctx, d, cfg)
		if err != nil {
			return driver.Handle{}, time.Time{}, err
		}
		defer settled()
	}
	return d.Start(ctx, cfg, progress)
}

func (c *Client) attach(ctx context.Context, d driver.Driver, cfg *driver.Config) (settled func(), err error) {
	sandboxed := api.TraitsOf(d.Name()).Sandboxed
	var bridge *driver.Bridge
	// A node may only find out that its kernel rejects the rules when it starts its first instance.
	if cfg.Restricted || sandboxed {
		switch bridge, err = c.cfg.PrivateNetwork.Bridge(ctx); {
		case bridge == nil && sandboxed:
			return nil, cmp.Or(err, errors.New("the node can't set up a sandbox's firewall. See 'cube node status'"))
		case bridge == nil:
			return nil, cmp.Or(err, errors.New(`the node can't enforce a port's "allow". See 'cube node status'`))
		}
	}
	if !needsRules(d.Name(), cfg.Ports) {
		return func() {}, nil
	}
	m, err := program{d, cfg.Key, cfg.Network, cmp.Or(cfg.NamesOf, cfg.Job)}.member()
	if err != nil {
		return nil, err
	}
	a, settled, err := c.cfg.PrivateNetwork.Attach(ctx, m, nil)
	if sandboxed {
		cfg.ResolvConf = driver.ResolvConf(bridge.Gateway().String(), a.Search, a.Options)
	}
	return settled, err
}

// needsRules reports whether an instance uses the machine's own network in a way that concerns the firewall.
func needsRules(driver string, ports []api.PortBinding) bool {
	traits := api.TraitsOf(driver)
	return traits.Sandboxed || traits.HostNetwork && len(ports) > 0
}

// program is an instance in the machine's own network.
type program struct {
	driver  driver.Driver // nil if it is no longer enabled
	key     driver.Key
	network driver.Network
	namesOf string
}

// member may use the disk, so the runner must not call it.
func (p program) member() (m driver.Member, err error) {
	m = p.network.Member(p.key)
	if d, ok := p.driver.(driver.Sandboxer); ok && api.TraitsOf(p.driver.Name()).Sandboxed {
		m.User, err = d.SandboxUser(p.network.CallerTask())
		m.Address = driver.SandboxAddress(m.User)
		m.Caller = "0." + p.network.CallerTask() // The user doesn't tell a task's instances apart.
		m.NamesOf = p.namesOf
		m.Guest = api.TraitsOf(p.driver.Name()).Guest
	}
	return m, err
}

// syncPrograms tells the private network which programs use the machine's own network.
func (c *Client) syncPrograms(ctx context.Context) {
	if c.cfg.PrivateNetwork == nil {
		return
	}
	err := c.cfg.PrivateNetwork.Sync(ctx, false, func() (members []driver.Member, _ error) {
		var programs []program
		if err := c.runner.postAndWait(ctx, func() { programs = c.runner.programs() }); err != nil {
			return nil, err
		}
		for _, p := range programs {
			m, err := p.member()
			if err != nil {
				return nil, err
			}
			members = append(members, m)
		}
		return members, nil
	})
	if err != nil {
		c.log.Debug("failed to update the private ports", "error", err)
	}
}

func (r *runner) programs() (programs []program) {
	for _, a := range r.allocs {
		switch {
		case !needsRules(a.Driver, a.Ports) || a.Ended():
		case a.Busy == instance.OpStart: // This keeps an attached member, but closes no port that Attach has refused.
			programs = append(programs, program{key: a.Key()})
		case a.HasInstance():
			s := cmp.Or(r.spec(a), &spec{})
			p := program{key: a.Instance.Key, namesOf: a.Job,
				network: instanceNetwork(s.job, a, cmp.Or(s.task(a.Task), &api.Task{}), r.c.describe())}
			if d := r.drivers[a.Driver]; d != nil {
				p.driver = d.Driver
			}
			programs = append(programs, p)
		}
	}
	return programs
}
