package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
)

// firewallCheckInterval is how often to check for firewall changes.
const firewallCheckInterval = 10 * time.Second

// firewallCheck tests whether containers can reach the node's DNS server. Host firewalls such as ufw block this by
// default. The test can only run after a container has started, so firewallCheck also updates the resolver settings of
// running containers.
type firewallCheck struct {
	d       *Driver
	passed  bool            // whether the server was reachable in the last test
	usable  bool            // whether containers should use the server
	updated map[string]bool // containers whose resolver settings are up to date
}

// watchFirewall runs the check until ctx is done.
func (d *Driver) watchFirewall(ctx context.Context) {
	f := &firewallCheck{d: d}
	for ctx.Err() == nil {
		if err := f.run(ctx); err != nil {
			d.log.Debug("failed to check whether containers can reach the DNS server", "error", err)
		}
		f.wait(ctx)
	}
}

// wait returns when the next test is due. Until then, it keeps the edge informed about new containers.
func (f *firewallCheck) wait(ctx context.Context) {
	due := time.After(firewallCheckInterval)
	for {
		select {
		case <-f.d.names.started:
			if !f.passed {
				return
			}
			f.d.refreshCallers(ctx)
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
	running, err := d.list(ctx, filters.Arg("status", "running"))
	running = slices.DeleteFunc(running, func(c container.Summary) bool {
		return strings.HasPrefix(c.HostConfig.NetworkMode, "container:")
	})
	if len(running) == 0 {
		return err
	}
	bridge, err := d.localBridge(ctx)
	if bridge == "" {
		return err
	}
	dns := d.names.server.ContainerDNS(ctx, running[0].Labels[labelJob], bridge)
	if dns != nil {
		d.names.server.SetCallers(ctx, callersOf(running))
		if f.passed, err = d.anyReaches(ctx, running, dns); err != nil {
			return err
		}
		problem := ""
		if !f.passed {
			problem = fmt.Sprintf("a firewall blocks traffic from %s to %s. To allow it, run this on the node: %s",
				bridge, dns.Range, openCommand(bridge, dns))
		}
		d.names.blocked.Store(!f.passed)
		d.names.server.SetNamesProblem(problem)
	}
	f.updateResolvers(ctx, running, bridge, dns != nil && f.passed)
	return nil
}

// anyReaches reports whether the oldest or the newest container can reach the DNS server. It tests both so that one
// broken container can't disable service names for the others.
func (d *Driver) anyReaches(ctx context.Context, running []container.Summary, dns *driver.DNS) (bool, error) {
	var unknown error
	for _, id := range slices.Compact([]string{running[len(running)-1].ID, running[0].ID}) {
		reached, err := d.reaches(ctx, id, dns.Server)
		if reached {
			return true, nil
		}
		unknown = errors.Join(unknown, err)
	}
	return false, unknown
}

func (f *firewallCheck) updateResolvers(ctx context.Context, running []container.Summary, bridge string, usable bool) {
	updated := map[string]bool{}
	for _, c := range running {
		if updated[c.ID] = f.updated[c.ID] && f.usable == usable; updated[c.ID] {
			continue
		}
		var dns *driver.DNS
		if usable {
			dns = f.d.names.server.ContainerDNS(ctx, c.Labels[labelJob], bridge)
		}
		i, err := f.d.inspect(ctx, c.ID)
		if updated[c.ID] = err == nil; err == nil {
			err = updateResolvConf(c.ID, i.ResolvConfPath, i.HostConfig.DNS, dns)
		}
		if err != nil {
			f.d.log.Debug("failed to update resolv.conf", "container", containerName(c), "error", err)
		}
	}
	f.updated = updated
	f.usable = usable
}

// openCommand returns the ufw or iptables command that allows traffic from containers to services.
func openCommand(bridge string, dns *driver.DNS) string {
	if _, err := exec.LookPath("ufw"); err == nil {
		return fmt.Sprintf("ufw allow in on %s to %s", bridge, dns.Range)
	}
	return fmt.Sprintf("iptables -I INPUT -i %s -d %s -j ACCEPT", bridge, dns.Range)
}

// Probing must finish within five seconds, before a new container's first DNS query times out.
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
// blamed on the firewall. Otherwise, a container could disable service names for the whole node by exhausting its own
// ports.
func probeFrom(ctx context.Context, namespace *os.File, server netip.Addr) (reached bool, err error) {
	var failure error
	if err := inNamespace(namespace, func() { failure = queryZone(ctx, server) }); err != nil {
		return false, err
	}
	if op, ok := errors.AsType[*net.OpError](failure); ok && op.Op == "dial" {
		return false, failure
	}
	return failure == nil, nil
}

func (d *Driver) openNetworkNamespace(ctx context.Context, id string) (*os.File, error) {
	i, err := d.inspect(ctx, id)
	if err != nil {
		return nil, err
	}
	// The PID is meaningless if the agent runs in a container.
	process := fmt.Sprint("/proc/", i.State.Pid)
	if cgroups, _ := os.ReadFile(process + "/cgroup"); strings.Contains(string(cgroups), id) {
		return os.Open(process + "/ns/net")
	}
	return os.Open(i.NetworkSettings.SandboxKey)
}

// inNamespace calls f on a thread that runs in the given network namespace.
func inNamespace(namespace *os.File, f func()) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // If the namespace can't be restored, the thread exits with this goroutine.
		own, err := os.Open("/proc/thread-self/ns/net")
		if err == nil {
			defer own.Close()
			err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			f()
		}
		if err != nil || unix.Setns(int(own.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
		result <- err
	}()
	return <-result
}

// queryZone sends a query that the DNS server can answer without forwarding. It opens the socket on the calling thread.
func queryZone(ctx context.Context, server netip.Addr) error {
	client := dns.Client{Timeout: probeTimeout}
	question := new(dns.Msg).SetQuestion(api.Zone+".", dns.TypeSOA)
	_, _, err := client.ExchangeContext(ctx, question, netip.AddrPortFrom(server, 53).String())
	return err
}
