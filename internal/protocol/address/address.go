package address

import (
	"net"
	"net/netip"
	"slices"
)

// Of returns the IP address in "host" or "host:port", or zero if there is none.
func Of(s string) netip.Addr {
	if host, _, err := net.SplitHostPort(s); err == nil {
		s = host
	}
	a, _ := netip.ParseAddr(s)
	return a.Unmap().WithZone("")
}

// WithHost replaces the host in "host:port". If the new host is empty, it changes nothing.
func WithHost(hostPort, host string) string {
	_, port, err := net.SplitHostPort(hostPort)
	if err != nil || host == "" {
		return hostPort
	}
	return net.JoinHostPort(host, port)
}

// Both returns the host:port pairs at which to reach a machine: first at its external address, if it has one, and then
// at its own. own is "host:port", and both pairs have that port.
func Both(own, external string) []string {
	return slices.Compact([]string{WithHost(own, external), own})
}

// IsPrivate reports whether an address belongs to a LAN, a VPN or a provider's NAT. Unlike api.IsPrivate, it leaves
// out the ranges that stand for the internet in examples and tests.
func IsPrivate(a netip.Addr) bool {
	carrierNAT := netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64}), 10) // 100.64.0.0/10; see RFC 6598
	return a.IsPrivate() || carrierNAT.Contains(a)
}

// IsPublic reports whether an address can be reached from the internet.
func IsPublic(a netip.Addr) bool { return a.IsGlobalUnicast() && !IsPrivate(a) }

// CanBeExternal reports whether a machine with the given own address can have that external address.
func CanBeExternal(own, external netip.Addr) bool {
	return IsPrivate(own) && external != own && external.IsGlobalUnicast() && external.Is4() == own.Is4()
}
