package vip

import (
	"net/netip"

	"cube/api"

	"github.com/vishvananda/netlink"

	"cube/client/driver/netns"
)

// IPv6 returns the IPv6 address that maps to the same service as the IPv4 address addr. It embeds addr in the unique
// local network fd63:7562:6500::/96, so both families share one registry and one address file.
func IPv6(addr netip.Addr) netip.Addr {
	a := addr.As4()
	return netip.AddrFrom16([16]byte{0xfd, 'c', 'u', 'b', 'e', 12: a[0], a[1], a[2], a[3]})
}

// IPv4 is the inverse of IPv6. It returns all other addresses unchanged.
func IPv4(addr netip.Addr) netip.Addr {
	a := addr.As16()
	if embedded := netip.AddrFrom4([4]byte(a[12:])); IPv6(embedded) == addr {
		return embedded
	}
	return addr
}

// IPv6Prefix is like IPv6, for a network.
func IPv6Prefix(p netip.Prefix) netip.Prefix { return netip.PrefixFrom(IPv6(p.Addr()), 96+p.Bits()) }

// HasIPv6 reports whether the engine gives all of the block's containers IPv6 addresses. The addresses that package
// netns adds don't count: they only serve outbound traffic, and may disappear. HasIPv6 is called every second, so it
// looks up one route instead of listing all.
func (b *Block) HasIPv6() bool {
	// Look up the last address. No sandbox has that address, so a sandbox's route can't hide the bridge's.
	last := api.AddressAt(b.Prefix(), api.PrefixSize(b.Prefix())-1)
	routes, err := netlink.RouteGet(IPv6(last).AsSlice())
	if err != nil || len(routes) == 0 {
		return false
	}
	if routes[0].Priority == netns.BridgeRouteMetric { // The route is from package netns.
		return false
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	return err == nil && link.Attrs().Name == b.Bridge()
}
