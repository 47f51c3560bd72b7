package driver

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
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
	Address   netip.Addr   `json:",omitzero"`  // a container's address on the bridge, or a SandboxAddress
	Caller    string       `json:",omitempty"` // see Network.Caller
	NamesOf   string       `json:",omitempty"` // the job whose tasks the container reaches by their short names
	Metadata  bool         `json:",omitempty"`
	User      uint32       `json:",omitempty"` // a sandbox's user ID, which all instances of its task share
	Guest     bool         `json:",omitempty"` // the sandbox must not reach the machine's loopback addresses
	Hosts     []netip.Addr `json:",omitempty"` // the node's addresses that have the ports
	Ports     []HostPort   `json:",omitempty"`
}

// Sandboxes have user and group IDs in a range that neither useradd nor systemd hands out. See
// https://systemd.io/UIDS-GIDS.
const FirstSandboxUser, SandboxUsers = 0x70000000, 1 << 24

// SandboxAddress returns the address by which the edge knows a sandbox's user. It is a loopback address, so it needs no
// route and can't come from outside.
func SandboxAddress(user uint32) netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(user >> 16), byte(user >> 8), byte(user)})
}

// IsSandboxAddress reports whether a may be a SandboxAddress. Sandboxes only reach services over IPv4.
func IsSandboxAddress(a netip.Addr) bool { return a.Is4() && a.IsLoopback() && a.As4()[1] != 0 }

// Sandboxer is implemented by drivers whose instances the firewall knows by their user ID.
type Sandboxer interface {
	// SandboxUser reserves the user ID that Start uses for the instances of a task; see Network.CallerTask.
	SandboxUser(task string) (uint32, error)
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
