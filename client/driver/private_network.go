package driver

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"

	"cube/api"
)

// PrivateNetwork is the node's part of the private network. Its methods are safe for concurrent use.
type PrivateNetwork interface {
	// Bridge returns the bridge for containers. It returns nil and no error if the node can't have one.
	Bridge(ctx context.Context) (*Bridge, error)
	// Attach must be called before an instance starts. It closes the private ports, and gives a member with its own
	// network an address that is not in taken. The caller must call settled once the instance has started or failed to.
	Attach(ctx context.Context, m Member, taken []netip.Addr) (_ Attachment, settled func(), err error)
	// Sync replaces either the containers or the other members by the running ones, which list returns. It keeps those
	// that are starting. This is the only way in which members leave, so it must be called regularly.
	Sync(ctx context.Context, containers bool, list func() ([]Member, error)) error
	// SetNamesProblem reports why containers can't use the network, and how to fix it. An empty reason clears the
	// problem.
	SetNamesProblem(api.Reason)
}

// Bridge describes the network that a driver must create for its containers.
type Bridge struct {
	Name string
	// The second address of each subnet is the gateway. The IPv4 gateway is also the DNS server.
	Subnet, Subnet6 netip.Prefix
}

// Gateway returns the bridge's own IPv4 address.
func (b *Bridge) Gateway() netip.Addr { return b.Subnet.Addr().Next() }

// Address6 returns the IPv6 address of the member with the given IPv4 address.
func (b *Bridge) Address6(address netip.Addr) netip.Addr {
	prefix := b.Subnet6.Addr().AsSlice()[:12] // The IPv4 address becomes the last four bytes.
	return netip.AddrFrom16([16]byte(append(prefix, address.AsSlice()...)))
}

// Attachment holds the network settings of a container or a sandbox.
type Attachment struct {
	Member
	Address6        netip.Addr
	Gateway         netip.Addr // also the DNS server
	Link            string     // what the node's end of a sandbox's veth pair must be called
	Search, Options []string   // for resolv.conf
	// UDPCallers is the range of the other nodes, if the member has a UDP port. See netns.FitAnswers.
	UDPCallers netip.Prefix
}

// Member is an instance as the private network sees it.
type Member struct {
	Key       Key
	Container bool         `json:",omitempty"` // the engine connects its network, and publishes its ports
	Sandbox   bool         `json:",omitempty"` // Cube does that itself
	Address   netip.Addr   `json:",omitzero"`  // zero for a program in the machine's own network
	Caller    string       `json:",omitempty"` // see Network.Caller
	NamesOf   string       `json:",omitempty"` // the job whose tasks the container reaches by their short names
	Metadata  bool         `json:",omitempty"`
	Hosts     []netip.Addr `json:",omitempty"` // the node's addresses that have the ports
	Ports     []HostPort   `json:",omitempty"`

	// A container on its job's networks has these addresses, and doesn't use Address.
	JobAddresses []JobAddress `json:",omitempty"`
	JobNames     []string     `json:",omitempty"` // see api.NetworkNames
	Internal     bool         `json:",omitempty"` // all of its networks are internal
}

// OwnNetwork reports whether the member has a network namespace of its own.
func (m Member) OwnNetwork() bool { return m.Container || m.Sandbox }

// HostsOf returns the addresses on which one of the member's ports is published.
func (m Member) HostsOf(p HostPort) []netip.Addr {
	if p.Public {
		return []netip.Addr{netip.IPv4Unspecified()} // Package net includes IPv6.
	}
	return m.Hosts
}

// Sandboxer is implemented by drivers that need a Network.Attachment.
type Sandboxer interface {
	// Member returns the member that an instance was started as. It fails with api.CodeConflict if that has ended.
	Member(h Handle) (Member, error)
	// FollowUplink gives a running instance the MTU and the IPv6 that the machine has now.
	FollowUplink(h Handle) error
}

// CallerTask returns the Caller without its slot.
func (n *Network) CallerTask() string {
	_, task, _ := strings.Cut(n.Caller, ".")
	return task
}

// ResolvConf returns the content of a resolv.conf.
func ResolvConf(server string, search, options []string) string {
	return fmt.Sprintf("nameserver %s\nsearch %s\noptions %s\n", server, strings.Join(search, " "),
		strings.Join(options, " "))
}

// HostPort is a port on the node that leads to a member.
type HostPort struct {
	Number      uint16
	To          uint16 // the port in the member's own network
	UDP, Public bool   `json:",omitempty"`
}

// Listen opens the port on an address. It returns a *net.TCPListener or a *net.UDPConn.
func (p HostPort) Listen(host netip.Addr) (io.Closer, error) {
	address := netip.AddrPortFrom(host, p.Number)
	if p.UDP {
		return net.ListenUDP("udp", net.UDPAddrFromAddrPort(address))
	}
	return net.ListenTCP("tcp", net.TCPAddrFromAddrPort(address))
}

// MAC returns the hardware address that a container or a sandbox must have.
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
		port := HostPort{Number: uint16(p.Host), To: uint16(cmp.Or(p.To, p.Host)),
			UDP: slices.Contains(n.UDP, p.Label), Public: slices.Contains(n.Public, p.Label) || n.opensOwnAddress(p)}
		if !slices.Contains(m.Ports, port) {
			m.Ports = append(m.Ports, port)
		}
	}
	return m
}

// opensOwnAddress reports whether the task publishes the port on the address that also has the private ports, which
// happens without the tunnel. The firewall must then leave it open.
func (n *Network) opensOwnAddress(p api.PortBinding) bool {
	own, _ := netip.ParseAddr(n.Address)
	if !own.IsGlobalUnicast() {
		return false
	}
	return slices.ContainsFunc(n.Ports, func(o api.PortBinding) bool {
		sameAddress := n.Addresses[o.Label] == n.Address
		sameProtocol := slices.Contains(n.UDP, o.Label) == slices.Contains(n.UDP, p.Label)
		return sameAddress && sameProtocol && o.Overlaps(api.PortBinding{Host: p.Host})
	})
}
