package docker

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/network"

	"cube/api/reason"
)

// engineSite says where the engine runs, as seen from the agent.
type engineSite struct {
	of            *engine       // the connection that was asked
	remoteBecause reason.Reason // why the engine is not local, and what to do about it
	usernsRemap   bool
}

// isLocal reports whether the engine creates its bridges in the agent's network namespace.
func (s *engineSite) isLocal() bool { return s.remoteBecause == "" }

// engineSite only asks the engine once, and again after an upgrade.
func (d *Driver) engineSite(ctx context.Context) (*engineSite, error) {
	current := d.current.Load()
	if known := d.site.Load(); known != nil && known.of == current {
		return known, nil
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	info, err := d.engine().Info(ctx)
	if err != nil {
		return nil, err
	}
	bridge, err := d.inspectDefaultNetwork(ctx)
	if err != nil {
		return nil, err
	}
	site := &engineSite{of: current, usernsRemap: hasUsernsRemap(info)}
	name := bridge.Options[optionName]
	switch {
	case slices.Contains(info.SecurityOptions, "name=rootless"):
		site.remoteBecause = reason.EngineRootless.New()
	case isRemote(d.engine().DaemonHost()) || strings.Contains(info.OperatingSystem, "Docker Desktop"):
		site.remoteBecause = reason.EngineElsewhere.New()
	case name != "" && !hasInterface(name, bridge.IPAM.Config):
		site.remoteBecause = reason.BridgeElsewhere.New()
	}
	d.site.Store(site)
	return site, nil
}

func isRemote(host string) bool {
	u, err := url.Parse(host)
	if err != nil || u.Scheme == "unix" {
		return false
	}
	return u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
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
