package vip

import (
	"net"
	"net/netip"
	"slices"
)

// IPv6 returns the IPv6 address that maps to the same service as the IPv4 address addr. It embeds addr in the unique
// local network fd63:7562:6500::/96, so both families share one registry and one address file.
func IPv6(addr netip.Addr) netip.Addr {
	a := addr.As4()
	return netip.AddrFrom16([16]byte{0xfd, 'c', 'u', 'b', 'e', 12: a[0], a[1], a[2], a[3]})
}

// toIPv4 is the inverse of IPv6. It returns all other addresses unchanged.
func toIPv4(addr netip.Addr) netip.Addr {
	a := addr.As16()
	if embedded := netip.AddrFrom4([4]byte(a[12:])); IPv6(embedded) == addr {
		return embedded
	}
	return addr
}

func (b *Block) prefix6() netip.Prefix { return netip.PrefixFrom(IPv6(b.first), 96+blockBits) }

// HasIPv6 reports whether the containers on a bridge have IPv6 addresses. Link-local addresses don't count.
func HasIPv6(bridge string) bool {
	link, err := net.InterfaceByName(bridge)
	if err != nil {
		return false
	}
	addrs, _ := link.Addrs()
	return slices.ContainsFunc(prefixes(addrs), func(p netip.Prefix) bool {
		return p.Addr().Is6() && p.Addr().IsGlobalUnicast()
	})
}
