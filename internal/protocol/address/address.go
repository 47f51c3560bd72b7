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

// Both returns a port at the external address, if there is one, and then at the own address, which is "host:port".
func Both(own, external string) []string {
	return slices.Compact([]string{WithHost(own, external), own})
}

// IsPrivate reports whether an address belongs to a LAN, a VPN or a provider's NAT. Unlike api.IsPrivate, it leaves
// out the ranges that stand for the internet in examples and tests.
func IsPrivate(a netip.Addr) bool {
	return a.IsPrivate() || netip.PrefixFrom(netip.AddrFrom4([4]byte{100, 64}), 10).Contains(a)
}

// IsPublic reports whether an address can be reached from the internet.
func IsPublic(a netip.Addr) bool { return a.IsGlobalUnicast() && !IsPrivate(a) }

// CanBeExternal reports whether a machine with the given own address can have that external address.
func CanBeExternal(own, external netip.Addr) bool {
	return IsPrivate(own) && external != own && external.IsGlobalUnicast() && external.Is4() == own.Is4()
}
