package api

import "net/netip"

// Inside a container, a loopback address refers to the container itself. A node with such an address therefore has a
// second one for containers, its loopback alias. Aliases are in 244.0.0.0/6, which is reserved (RFC 1112), so they
// don't collide with a LAN or VPN. Each loopback address has its own subnet there, so that several nodes on one machine
// can use the same port.
const (
	firstAliasByte = 244
	// LoopbackAliasBits is the prefix length of an alias's subnet.
	LoopbackAliasBits = 30
)

// LoopbackAlias returns the address at which containers reach the node, or "" if they can use its normal address. The
// alias of 127.0.x.y is 244.x.y.1.
func (n *Node) LoopbackAlias() string {
	address, err := netip.ParseAddr(n.Address)
	if err != nil || !address.IsLoopback() {
		return ""
	}
	var b [4]byte // ::1 gets the alias of 127.0.0.0, which no node uses
	if address.Unmap().Is4() {
		b = address.As4()
	}
	return netip.AddrFrom4([4]byte{firstAliasByte + b[1]>>6, b[2], b[3], b[1]<<2 + 1}).String()
}

// IsLoopbackAlias reports whether an IP address is in the range of loopback aliases.
func IsLoopbackAlias(ip string) bool {
	address, err := netip.ParseAddr(ip)
	return err == nil && address.Is4() && address.As4()[0]&^3 == firstAliasByte
}
