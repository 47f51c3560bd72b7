package driver

import (
	"context"
	"net"
	"net/netip"
	"slices"
)

// PrivateNetwork is the node's part of the private network. Its methods are safe for concurrent use.
type PrivateNetwork interface {
	// Bridge returns the bridge for containers. It returns nil and no error if the node can't have one.
	Bridge(ctx context.Context) (*Bridge, error)
	// Attach must be called before an instance starts. It closes the private ports, and gives a container an address
	// that is not in taken. The caller must call settled once the instance has started or failed to.
	Attach(ctx context.Context, m Member, taken []netip.Addr) (_ Attachment, settled func(), err error)
	// Sync replaces either the containers or the other members by the running ones, which list returns. It keeps those
	// that are starting. This is the only way in which members leave, so it must be called regularly.
	Sync(ctx context.Context, containers bool, list func() ([]Member, error)) error
	// SetNamesProblem reports why containers can't use the network, and how to fix it. An empty string clears the
	// problem.
	SetNamesProblem(string)
}

// Bridge describes the network that a driver must create for its containers.
type Bridge struct {
	Name string
	// The second address of each subnet is the gateway. The IPv4 gateway is also the DNS server.
	Subnet, Subnet6 netip.Prefix
}

// Gateway returns the bridge's own IPv4 address.
func (b *Bridge) Gateway() netip.Addr { return b.Subnet.Addr().Next() }

// Attachment holds a container's network settings.
type Attachment struct {
	Member
	Address6        netip.Addr
	Search, Options []string // for resolv.conf
}

// Member is an instance as the private network sees it.
type Member struct {
	Key       Key
	Container bool         `json:",omitempty"` // false for a program in the machine's own network
	Address   netip.Addr   `json:",omitzero"`  // a container's address on the bridge
	Caller    string       `json:",omitempty"` // see Network.Caller
	NamesOf   string       `json:",omitempty"` // the job whose tasks the container reaches by their short names
	Metadata  bool         `json:",omitempty"`
	Hosts     []netip.Addr `json:",omitempty"` // the node's addresses that have the ports
	Ports     []HostPort   `json:",omitempty"`
}

// HostPort is a port on the node that leads to a member.
type HostPort struct {
	Number      uint16
	UDP, Public bool `json:",omitempty"`
}

// MAC returns the hardware address that a container must have.
func (m Member) MAC() net.HardwareAddr { return append([]byte{0x02, 0x42}, m.Address.AsSlice()...) }

// Member describes the instance with the given key.
func (n *Network) Member(key Key) Member {
	m := Member{Key: key, Caller: n.Caller, Metadata: n.Metadata}
	for _, text := range []string{n.Address, n.Alias} {
		if host, err := netip.ParseAddr(text); err == nil {
			m.Hosts = append(m.Hosts, host.Unmap())
		}
	}
	for _, p := range n.Ports {
		m.Ports = append(m.Ports, HostPort{Number: uint16(p.Host), UDP: slices.Contains(n.UDP, p.Label),
			Public: slices.Contains(n.Public, p.Label)})
	}
	return m
}

// Unprotected ends the description of a problem that leaves a node without a bridge.
const Unprotected = ". Until then, its instances' ports and the cloud's metadata service are unprotected"
