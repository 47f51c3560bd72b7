package api

import (
	"encoding/binary"
	"net/netip"
	"slices"
)

const (
	// DefaultNetworkRange is the range of a new cluster, unless its first machine uses those addresses.
	DefaultNetworkRange = "10.82.0.0/15"
	// BenchmarkRange (RFC 2544) is the last resort. Nobody routes it, but programs don't trust a proxy there.
	BenchmarkRange = "198.18.0.0/15"
)

// Network holds a cluster's settings for its private network. The zero value has the defaults.
//
// The first quarter of the range is for the containers' own addresses, which are only valid on their machine. The
// second quarter is for nodes, and the upper half for services and slots. Those mean the same on every node.
type Network struct {
	Range netip.Prefix `json:",omitzero"` // read it with Prefix
}

// Complete validates the settings and removes a default range, so that equal settings compare as equal.
func (n *Network) Complete() error {
	r := n.Prefix()
	if !isPrivateRange(r) || r != r.Masked() || r.Bits() > 16 {
		return Errorf(CodeInvalid,
			"range %s must be a private IPv4 network between /8 and /16, such as 10.200.0.0/15", r)
	}
	if r.String() == DefaultNetworkRange {
		n.Range = netip.Prefix{}
	}
	return nil
}

// isPrivateRange reports whether r lies in a private IPv4 network, in BenchmarkRange, or in the range for
// carrier-grade NAT.
func isPrivateRange(r netip.Prefix) bool {
	for _, text := range []string{BenchmarkRange, "100.64.0.0/10"} {
		p := netip.MustParsePrefix(text)
		if p.Contains(r.Addr()) && p.Bits() <= r.Bits() {
			return true
		}
	}
	return r.Addr().Is4() && r.Addr().IsPrivate() && AddressAt(r, PrefixSize(r)-1).IsPrivate()
}

// Prefix returns the whole range.
func (n Network) Prefix() netip.Prefix {
	if n.Range.IsValid() {
		return n.Range
	}
	return netip.MustParsePrefix(DefaultNetworkRange)
}

// Containers returns the part of the range from which each client on a machine takes the subnet of its bridge.
func (n Network) Containers() netip.Prefix { return n.subnet(2, 0) }

// Nodes returns the part of the range that has the nodes' private addresses.
func (n Network) Nodes() netip.Prefix { return n.subnet(2, 1) }

// Services returns the part of the range that has the addresses of services and slots.
func (n Network) Services() netip.Prefix { return n.subnet(1, 1) }

// subnet divides the range into 2^bits parts and returns one of them.
func (n Network) subnet(bits int, index uint32) netip.Prefix {
	r := n.Prefix()
	return netip.PrefixFrom(AddressAt(r, index*(PrefixSize(r)>>bits)), r.Bits()+bits)
}

// PrivateNetworks returns the networks that the Internet doesn't route.
func PrivateNetworks() (list []netip.Prefix) {
	for _, text := range []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", BenchmarkRange,
		"192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24", "fc00::/7"} {
		list = append(list, netip.MustParsePrefix(text))
	}
	return list
}

// IsPrivate reports whether addr is in PrivateNetworks. Without a tunnel, only such addresses reach private ports.
func IsPrivate(addr netip.Addr) bool {
	return slices.ContainsFunc(PrivateNetworks(), func(p netip.Prefix) bool { return p.Contains(addr) })
}

// PrefixSize returns the number of addresses in an IPv4 network.
func PrefixSize(p netip.Prefix) uint32 { return 1 << max(32-p.Bits(), 0) }

// AddressAt returns the address at an offset from the start of an IPv4 network.
func AddressAt(p netip.Prefix, offset uint32) netip.Addr {
	var sum [4]byte
	binary.BigEndian.PutUint32(sum[:], binary.BigEndian.Uint32(p.Addr().AsSlice())+offset)
	return netip.AddrFrom4(sum)
}

// NodeNetwork is what the servers tell a node about the private network when it registers.
type NodeNetwork struct {
	Network
	// Address is the node's private address. It is only set if the node has a tunnel.
	Address netip.Addr `json:",omitzero"`
}

// NodeTunnel is a node's end of the WireGuard tunnel. It is zero if the node can't have one.
type NodeTunnel struct {
	PublicKey string // in base64
	Port      uint16 // UDP port at Node.Address
}

// PortAddress returns the address at which other nodes reach the ports of the node's instances.
func (n *Node) PortAddress() string {
	if n.Network.Address.IsValid() {
		return n.Network.Address.String()
	}
	return n.Address
}
