package api

import "net/netip"

// Containers can't reach a node at a loopback address, because inside a container that address refers to the container
// itself. Such nodes get a second address for containers to use, called the loopback alias. Aliases come from the
// reserved range 244.0.0.0/6 (RFC 1112) to avoid colliding with a LAN or VPN. Each loopback address maps to its own
// subnet so that multiple nodes on one machine can use the same port.
const (
	firstAliasByte = 244
	// LoopbackAliasBits is the prefix length of each loopback alias subnet.
	LoopbackAliasBits = 30
)

// LoopbackAlias returns the address that containers use to reach the node, or "" if its regular address works. The
// alias for 127.0.x.y is 244.x.y.1.
func (n *Node) LoopbackAlias() string {
	address, err := netip.ParseAddr(n.Address)
	if err != nil || !address.IsLoopback() {
		return ""
	}
	var b [4]byte // treat ::1 as 127.0.0.0, which no node uses
	if address.Unmap().Is4() {
		b = address.As4()
	}
	return netip.AddrFrom4([4]byte{firstAliasByte + b[1]>>6, b[2], b[3], b[1]<<2 + 1}).String()
}

// IsLoopbackAlias reports whether ip is in the loopback alias range.
func IsLoopbackAlias(ip string) bool {
	address, err := netip.ParseAddr(ip)
	return err == nil && address.Is4() && address.As4()[0]&^3 == firstAliasByte
}
