package docker

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"

	"cube/client/driver"
)

// serviceNames tracks whether containers can use the node's DNS server.
type serviceNames struct {
	server  driver.ServiceNames    // nil if the node has no DNS server
	bridge  atomic.Pointer[string] // see localBridge; nil until the bridge is detected
	blocked atomic.Bool            // see firewallCheck
	started chan struct{}          // signals that a container has started
}

// containerDNS returns the resolver settings for a new container, or nil if it should keep Docker's defaults. An
// unreachable DNS server would also break resolution of external names.
func (d *Driver) containerDNS(ctx context.Context, c *driver.Config) (*driver.DNS, error) {
	// A container that joins another container's network also shares that container's resolv.conf.
	if d.names.server == nil || c.NetworkOf != "" || d.names.blocked.Load() {
		return nil, nil
	}
	bridge, err := d.localBridge(ctx)
	if bridge == "" {
		return nil, err
	}
	return d.names.server.ContainerDNS(ctx, cmp.Or(c.NamesOf, c.Job), bridge), ctx.Err()
}

func setDNS(h *container.HostConfig, dns *driver.DNS) {
	if dns != nil {
		h.DNS = []string{dns.Server.String()}
		h.DNSSearch = dns.Search
		h.DNSOptions = dns.Options
	}
}

// localBridge returns the bridge interface for Docker's default network. If the interface is not in the agent's network
// namespace, it reports the problem and returns "".
func (d *Driver) localBridge(ctx context.Context) (string, error) {
	if known := d.names.bridge.Load(); known != nil {
		return *known, nil
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	info, err := d.engine.Info(ctx)
	if err != nil {
		return "", err
	}
	bridge, err := d.engine.NetworkInspect(ctx, network.NetworkBridge, network.InspectOptions{})
	if err != nil && !isNotFound(err) {
		return "", err
	}
	name, problem := bridge.Options["com.docker.network.bridge.name"], ""
	switch {
	case slices.Contains(info.SecurityOptions, "name=rootless"):
		problem = "Docker is running in rootless mode. Use a Docker engine that runs as root"
	case isRemote(d.engine.DaemonHost()) || strings.Contains(info.OperatingSystem, "Docker Desktop"):
		problem = "Docker is running on another machine or in a VM. Run the agent on the same host as Docker Engine"
	case name == "":
		problem = "the container engine doesn't report a default bridge. Use Docker with its default network"
	case !hasInterface(name, bridge.IPAM.Config):
		problem = "Docker's bridge is not in the agent's network namespace. Run the agent in Docker's network namespace"
	}
	d.names.server.SetNamesProblem(problem)
	if problem != "" {
		name = ""
	}
	d.names.bridge.Store(&name)
	return name, nil
}

func isRemote(host string) bool {
	u, err := url.Parse(host)
	return err == nil && u.Scheme != "unix" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
}

// hasInterface reports whether the named interface exists and has an address in one of the subnets.
func hasInterface(name string, subnets []network.IPAMConfig) bool {
	device, err := net.InterfaceByName(name)
	if err != nil {
		return false
	}
	addresses, _ := device.Addrs() // a deleted interface has no addresses
	for _, address := range addresses {
		own, _ := netip.ParsePrefix(address.String())
		for _, s := range subnets {
			if subnet, _ := netip.ParsePrefix(s.Subnet); subnet.Contains(own.Addr()) {
				return true
			}
		}
	}
	return false
}
