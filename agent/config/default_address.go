package config

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/protocol/address"
)

// joinLookupTimeout limits how long a name server can delay the agent's start.
const joinLookupTimeout = 3 * time.Second

// hostAddress is an address of this machine that other machines might reach.
type hostAddress struct {
	device string
	ip     net.IP
}

// DefaultAddresses returns the address that an agent with this configuration would advertise on this machine, and the
// machine's public address or "". The configuration needn't be complete.
func (c *Config) DefaultAddresses() (advertise, public string) {
	advertise, public = hostNetwork{join: c.Join, earlier: c.EarlierAddresses().Own}.DefaultAddress()
	return cmp.Or(c.Advertise, advertise), public
}

func (h hostNetwork) DefaultAddress() (advertise, public string) {
	return h.defaultAddress(hostAddresses(), defaultRoute())
}

func (h hostNetwork) defaultAddress(all []hostAddress, route net.IP) (advertise, public string) {
	for _, a := range all {
		if !isPublic(a.ip) {
			continue
		}
		if public == "" || a.ip.Equal(route) {
			public = a.ip.String()
		}
	}
	if slices.ContainsFunc(all, h.isEarlier) {
		return h.earlier.String(), public
	}
	// If the earlier address was public, prefer the new public one. The other agents may not reach a private address,
	// such as that of a VPN that was added later.
	now := address.Of(route.String())
	stillPublic := address.IsPublic(h.earlier) && address.IsPublic(now)
	if stillPublic && now.Is4() == h.earlier.Is4() {
		return now.String(), public
	}
	return chooseAddress(all, route, h.routeToCluster).String(), public
}

// chooseAddress picks the address to advertise. route is the source address of the default route, and toCluster returns
// that of the route to the agents to join. Both can be nil.
func chooseAddress(all []hostAddress, route net.IP, toCluster func() net.IP) net.IP {
	all = slices.DeleteFunc(slices.Clone(all),
		func(a hostAddress) bool { return isHostOnly(a.device) && !a.ip.Equal(route) })
	deviceOf := func(ip net.IP) string {
		if i := slices.IndexFunc(all, func(a hostAddress) bool { return a.ip.Equal(ip) }); i >= 0 {
			return all[i].device
		}
		return ""
	}
	if isPrivateIPv4(route) && deviceOf(route) != "" {
		return route
	}
	if ip := toCluster(); deviceOf(ip) != "" {
		return ip
	}
	for _, a := range all {
		// Some providers put a private address next to the public one, which only their own gateway can reach.
		besidePublic := route.To4() != nil && a.device == deviceOf(route)
		if isPrivateIPv4(a.ip) && !besidePublic {
			return a.ip
		}
	}
	if deviceOf(route) != "" {
		return route
	}
	if i := slices.IndexFunc(all, func(a hostAddress) bool { return a.ip.To4() != nil }); i >= 0 {
		return all[i].ip
	}
	return net.IPv4(127, 0, 0, 1)
}

// isHostOnly reports whether an interface belongs to Cube, or only leads to this machine's containers or VMs.
func isHostOnly(device string) bool {
	prefixes := []string{"cube", "docker", "br-", "podman", "cni", "flannel", "virbr",
		"lxcbr", "lxdbr", "incusbr", "vboxnet"}
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(device, p) })
}

func isPrivateIPv4(ip net.IP) bool { return ip.To4() != nil && !isPublic(ip) }

func hostAddresses() (all []hostAddress) {
	devices, _ := net.Interfaces() // Without the list, the agent stays on loopback and says so.
	for _, device := range devices {
		if device.Flags&net.FlagUp == 0 || device.Flags&net.FlagLoopback != 0 {
			continue
		}
		addresses, _ := device.Addrs() // a deleted interface has none
		for _, a := range addresses {
			n, ok := a.(*net.IPNet)
			if !ok {
				continue
			}
			if n.IP.IsGlobalUnicast() && !api.IsLoopbackAlias(n.IP.String()) {
				all = append(all, hostAddress{device.Name, n.IP})
			}
		}
	}
	return all
}

// defaultRoute returns the source address of the default route for IPv4, or else for IPv6, or nil.
func defaultRoute() net.IP {
	return sourceAddress("192.0.2.1", "2001:db8::1") // These are reserved for documentation, so no real host has them.
}

func (h hostNetwork) routeToCluster() net.IP { return sourceAddress(h.join...) }

// sourceAddress returns the address from which this machine would reach the first host that it has a route to, or nil.
// It prefers IPv4. Connecting a UDP socket does not send any packets.
func sourceAddress(hosts ...string) net.IP {
	const anyPort = "9"
	ctx, cancel := context.WithTimeout(context.Background(), joinLookupTimeout)
	defer cancel()
	for _, network := range []string{"udp4", "udp6"} {
		for _, host := range hosts {
			if bare, _, err := net.SplitHostPort(host); err == nil {
				host = bare
			}
			c, err := new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(host, anyPort))
			if err != nil {
				continue
			}
			ip := c.LocalAddr().(*net.UDPAddr).IP
			c.Close()
			if !ip.IsLoopback() {
				return ip
			}
		}
	}
	return nil
}
