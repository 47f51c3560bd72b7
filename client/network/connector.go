// Package network gets traffic to instances. Package edge has the proxies, the name server and the firewall's rules,
// and package tunnel connects the machines. This package joins them to the instances: it sets up the firewall for those
// that are not containers, and settles which ports belong to the edge.
//
// It may import the groups driver, core and images.
package network

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/fingerprint"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/driver/netns"
	"cube/client/images/artifactcache"
)

// Config holds what a Connector needs.
type Config struct {
	Runner         *runner.Handle
	Node           *fingerprint.Node
	Log            hclog.Logger
	Address        string                // see api.Node
	PrivateNetwork driver.PrivateNetwork // optional
	EdgePorts      EdgePorts             // optional
	// YieldEdgePorts is optional; see edge.Supervisor.Yield. If it reports a change, EdgeChanged is called.
	YieldEdgePorts func(context.Context, []api.Port) (changed bool)
	EdgeChanged    func()
}

// Connector attaches programs and sandboxes to the private network. It is safe for concurrent use.
type Connector struct {
	cfg Config

	yielding sync.Mutex // held by SyncWebPorts, so that an old list never follows a newer one

	mu      sync.Mutex                  // guards uplinks
	uplinks map[driver.Key]netns.Uplink // what each sandbox is known to have
}

// New returns a Connector.
func New(cfg Config) *Connector {
	return &Connector{cfg: cfg}
}

// StartInstance calls the driver. For a program, it first sets up the firewall. Drivers for containers do that
// themselves.
func (c *Connector) StartInstance(ctx context.Context, d driver.Driver, cfg *driver.Config, progress driver.Progress,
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

func (c *Connector) attach(ctx context.Context, d driver.Driver, cfg *driver.Config) (settled func(), err error) {
	sandboxed := api.TraitsOf(d.Name()).Sandboxed
	// A node may only find out that its kernel rejects the rules when it starts its first instance.
	if cfg.Restricted || sandboxed {
		bridge, err := c.cfg.PrivateNetwork.Bridge(ctx)
		switch {
		case bridge == nil && sandboxed:
			return nil, cmp.Or(err, errors.New("the node can't set up a sandbox's firewall. See 'cube node status'"))
		case bridge == nil:
			return nil, cmp.Or(err, errors.New(`the node can't enforce a port's "allow". See 'cube node status'`))
		}
	}
	if !needsRules(d.Name(), cfg.Ports) {
		return func() {}, nil
	}
	m := cfg.Member(cfg.Key)
	m.Sandbox = sandboxed
	m.NamesOf = cmp.Or(cfg.NamesOf, cfg.Job)
	cfg.Attachment, settled, err = c.cfg.PrivateNetwork.Attach(ctx, m, nil)
	return settled, err
}

// Borrow returns a function that dials with a task's rights. It dials from a network like that of a sandbox, so that
// the task's firewall rules apply. The network lasts until the caller calls release.
func (c *Connector) Borrow(ctx context.Context, r *launch.Request, t *api.Task,
) (dial artifactcache.Dial, release func(), err error) {
	direct := func(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", to.String())
	}
	if c.cfg.PrivateNetwork == nil || api.TraitsOf(t.Driver).HostNetwork() {
		return direct, func() {}, nil
	}
	key := r.Instance.Key()
	key.Part += "/download"
	a, settled, err := c.cfg.PrivateNetwork.Attach(ctx, driver.Member{Key: key, Sandbox: true, Metadata: t.Metadata,
		Caller: launch.Network(r.Job, r.Main, t, c.cfg.Node.Describe()).Caller}, nil)
	if err != nil || !a.Sandbox { // The node has no rules for the task either.
		return direct, settled, err
	}
	namespace, err := netns.New()
	release = func() {
		_ = namespace.Close()
		settled()
	}
	if err == nil {
		err = netns.Connect(namespace, a)
	}
	if err != nil {
		release()
		return nil, nil, err
	}
	return func(ctx context.Context, to netip.AddrPort) (conn net.Conn, err error) {
		err = netns.Do(namespace, func() (err error) {
			conn, err = direct(ctx, to)
			return err
		})
		return conn, err
	}, release, nil
}

// needsRules reports whether an instance concerns the firewall, although it is no container.
func needsRules(driver string, ports []api.PortBinding) bool {
	traits := api.TraitsOf(driver)
	listensOnHost := traits.HostNetwork() && len(ports) > 0
	return traits.Sandboxed || listensOnHost
}

// program is an instance for which needsRules holds.
type program struct {
	member driver.Member
	// sandbox, if set, provides the member instead. It reads the disk, so don't call it on the runner's goroutine.
	sandbox driver.Sandboxer
	handle  driver.Handle
}

// SyncPrograms tells the private network which programs are running, and makes sandboxes follow the machine's network.
func (c *Connector) SyncPrograms(ctx context.Context) {
	if c.cfg.PrivateNetwork == nil {
		return
	}
	var sandboxes []program
	err := c.cfg.PrivateNetwork.Sync(ctx, false, func() (members []driver.Member, _ error) {
		var programs []program
		if err := c.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { programs = c.programs(r) }); err != nil {
			return nil, err
		}
		for _, p := range programs {
			var err error
			if p.sandbox != nil {
				sandboxes = append(sandboxes, p)
				p.member, err = p.sandbox.Member(p.handle)
			}
			if err == nil {
				members = append(members, p.member)
			} else if api.CodeOf(err) != api.CodeConflict {
				return nil, err
			}
		}
		return members, nil
	})
	if err != nil {
		c.cfg.Log.Debug("failed to update the private ports", "error", err)
	}
	c.followUplink(sandboxes)
}

func (c *Connector) followUplink(sandboxes []program) {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := sync.OnceValue(netns.SandboxUplink)
	before := c.uplinks
	c.uplinks = map[driver.Key]netns.Uplink{}
	for _, p := range sandboxes {
		if before[p.handle.Key] != current() {
			if err := p.sandbox.FollowUplink(p.handle); err != nil {
				c.cfg.Log.Debug("failed to update a sandbox's MTU and IPv6, retrying", "error", err)
				continue
			}
		}
		c.uplinks[p.handle.Key] = current()
	}
}

func (c *Connector) programs(r *runner.Loop) (programs []program) {
	for a := range r.Allocations() {
		if !needsRules(a.Driver(), a.Ports()) || a.Ended() {
			continue
		}
		switch {
		case a.Busy() == instance.OpStart:
			// List only the key. That keeps an attached member, but closes no port that Attach has refused.
			programs = append(programs, program{member: driver.Member{Key: a.Key()}})
		case a.HasInstance():
			task := cmp.Or(r.Task(a), &api.Task{})
			network := launch.Network(r.Job(a), new(a.State()), task, c.cfg.Node.Describe())
			p := program{member: network.Member(a.Instance().Key), handle: a.Instance()}
			if d := r.Driver(a); d != nil {
				p.sandbox, _ = d.(driver.Sandboxer)
			}
			programs = append(programs, p)
		}
	}
	return programs
}
