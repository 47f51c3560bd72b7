package docker

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/miekg/dns"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver/netns"
)

// firewallCheckInterval is how often to check for firewall changes.
const firewallCheckInterval = 10 * time.Second

// firewallCheck tests whether containers can reach the node's DNS server, in case the machine has a firewall that Cube
// couldn't open. The test can only run after a container has started.
type firewallCheck struct {
	d      *Driver
	passed bool // whether the server was reachable in the last test
}

// watchFirewall runs the check, and keeps the members of the private network up to date, until ctx is done.
func (d *Driver) watchFirewall(ctx context.Context) {
	f := &firewallCheck{d: d}
	for ctx.Err() == nil {
		if err := f.run(ctx); err != nil {
			d.log.Debug("failed to check whether containers can reach the DNS server", "error", err)
		}
		f.wait(ctx)
	}
}

// wait returns when the next test is due.
func (f *firewallCheck) wait(ctx context.Context) {
	due := time.After(firewallCheckInterval)
	for {
		select {
		case <-f.d.network.started:
			if !f.passed {
				return
			}
		case <-due:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (f *firewallCheck) run(ctx context.Context) error {
	d := f.d
	if err := d.negotiate(ctx); err != nil {
		return err
	}
	if site, err := d.engineSite(ctx); err != nil || !site.isLocal() {
		return err
	}
	running, err := d.syncMembers(ctx)
	running = slices.DeleteFunc(running, func(c container.Summary) bool {
		return c.Labels[labelRuntime] != "" || onJobNetworks(c)
	})
	if len(running) == 0 {
		return err
	}
	bridge, err := d.network.server.Bridge(ctx)
	if bridge == nil {
		return err
	}
	d.network.bridge.Store(bridge)
	if err := d.followUplink(ctx, bridge, running); err != nil {
		d.log.Debug("failed to update the containers' MTU and IPv6, retrying", "error", err)
	}
	f.passed, err = d.anyReaches(ctx, running, bridge.Gateway())
	if err != nil {
		return err
	}
	var problem reason.Reason
	if !f.passed {
		problem = reason.FirewallBlocks.New(bridge.Name, bridge.Gateway().String())
	}
	d.network.server.SetNamesProblem(problem)
	return nil
}

// anyReaches reports whether the oldest or the newest container can reach the DNS server. It tests both so that one
// broken container isn't mistaken for a firewall.
func (d *Driver) anyReaches(ctx context.Context, running []container.Summary, server netip.Addr) (bool, error) {
	var unknown error
	for _, id := range slices.Compact([]string{running[len(running)-1].ID, running[0].ID}) {
		reached, err := d.reaches(ctx, id, server)
		if reached {
			return true, nil
		}
		unknown = errors.Join(unknown, err)
	}
	return false, unknown
}

const (
	probeAttempts = 3
	probeTimeout  = 700 * time.Millisecond
)

// reaches reports whether the DNS server answers queries from the container's network namespace. It returns an error if
// the result is inconclusive, for example because the server doesn't answer the host either.
func (d *Driver) reaches(ctx context.Context, id string, server netip.Addr) (bool, error) {
	namespace, err := d.openNetworkNamespace(ctx, id)
	if err != nil {
		return false, err
	}
	defer namespace.Close()
	for range probeAttempts {
		if reached, err := probeFrom(ctx, namespace, server); reached || err != nil {
			return reached, err
		}
		if err := queryZone(ctx, server); err != nil {
			return false, err
		}
	}
	if i, err := d.inspect(ctx, id); err != nil || !i.State.Running {
		return false, cmp.Or(err, errors.New("the container has exited"))
	}
	return false, nil
}

// probeFrom sends one query from a network namespace. Failure to open the socket is returned as an error rather than
// blamed on the firewall. Otherwise, a container could raise a false alarm for the whole node by exhausting its own
// ports.
func probeFrom(ctx context.Context, namespace *os.File, server netip.Addr) (reached bool, err error) {
	var failure error
	if err := netns.Do(namespace, func() error { failure = queryZone(ctx, server); return nil }); err != nil {
		return false, err
	}
	if op, ok := errors.AsType[*net.OpError](failure); ok && op.Op == "dial" {
		return false, failure
	}
	return failure == nil, nil
}

func (d *Driver) openNetworkNamespace(ctx context.Context, id string) (*os.File, error) {
	p, err := d.findProcess(ctx, id)
	if err != nil {
		return nil, err
	}
	if p != nil && p.dir != "" {
		return os.Open(p.dir + "/ns/net")
	}
	i, err := d.inspect(ctx, id) // The agent may run in a container.
	if err != nil {
		return nil, err
	}
	return os.Open(i.NetworkSettings.SandboxKey)
}

// queryZone sends a query that the DNS server can answer without forwarding. It opens the socket on the calling thread.
func queryZone(ctx context.Context, server netip.Addr) error {
	client := dns.Client{Timeout: probeTimeout}
	question := new(dns.Msg).SetQuestion(api.Zone+".", dns.TypeSOA)
	_, _, err := client.ExchangeContext(ctx, question, netip.AddrPortFrom(server, 53).String())
	return err
}
