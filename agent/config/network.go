package config

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"cube/internal/protocol/local"
)

// Network abstracts the agent's network access so that tests can use an in-memory network.
type Network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
	// ListenLocal opens the Unix socket that is named after addr. Its connections work with local.PeerUID.
	ListenLocal(addr string) (net.Listener, error)
	// DialLocal connects to a socket opened by ListenLocal. It fails unless a trusted user on this machine owns it; see
	// local.Dial.
	DialLocal(ctx context.Context, addr string) (net.Conn, error)
	// Gossip returns the gossip transport for addr, or nil to use memberlist's default transport.
	Gossip(addr string) (memberlist.NodeAwareTransport, error)
	// CheckGossipPort returns an error if addr is not free for both TCP and UDP.
	CheckGossipPort(addr string) error
	// DefaultAddress returns the IP address to advertise, and the machine's public address or "". It prefers the
	// address that the agent had before, then one on a private network, then a public one, and then 127.0.0.1.
	DefaultAddress() (advertise, public string)
}

// hostNetwork implements Network using the operating system's network stack.
type hostNetwork struct {
	join    []string   // see Config.Join
	earlier netip.Addr // the address that the agent had before, or zero
}

func (hostNetwork) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

func (hostNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second}
	return d.DialContext(ctx, "tcp", addr)
}

func (hostNetwork) ListenLocal(addr string) (net.Listener, error) { return local.Listen(addr) }

func (hostNetwork) DialLocal(ctx context.Context, addr string) (net.Conn, error) {
	return local.Dial(ctx, addr)
}

func (hostNetwork) Gossip(string) (memberlist.NodeAwareTransport, error) { return nil, nil }

func (hostNetwork) CheckGossipPort(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer l.Close()
	p, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	return p.Close()
}

// LateAddressWait is how long after its start an agent still returns to its earlier address. After a reboot, a VPN or a
// second network card can come up later than the agent.
const LateAddressWait = 2 * time.Minute

func (h hostNetwork) isEarlier(a hostAddress) bool { return a.ip.Equal(h.earlier.AsSlice()) }

// FollowAddress returns a function that tells which address has replaced the given one, or "" if none has. While the
// network is down, the default address may be that of another network. So the new address must be on the same interface
// as the old one, or have the default route.
func (h hostNetwork) FollowAddress(address string) (replacement func() string) {
	device, start := interfaceOf(address), time.Now()
	return func() string {
		earlier := h.earlier.String()
		movedAtStart := h.earlier.IsGlobalUnicast() && earlier != address
		if movedAtStart && time.Since(start) < LateAddressWait {
			if slices.ContainsFunc(hostAddresses(), h.isEarlier) {
				return earlier
			}
		}
		// Check whether the machine still has the address by binding to it. Listing the interfaces costs much more,
		// because each container has one.
		c, err := net.ListenPacket("udp", net.JoinHostPort(address, "0"))
		if err == nil {
			c.Close()
		}
		if !errors.Is(err, syscall.EADDRNOTAVAIL) {
			return ""
		}
		lost, _ := netip.ParseAddr(address)
		now, _ := hostNetwork{join: h.join, earlier: lost}.DefaultAddress()
		if now == address {
			return ""
		}
		if interfaceOf(now) == device || defaultRoute().String() == now {
			return now
		}
		return ""
	}
}

// interfaceOf returns the name of the interface that has the address, or "" if it finds none.
func interfaceOf(address string) string {
	devices, _ := net.Interfaces()
	for _, device := range devices {
		all, _ := device.Addrs()
		for _, a := range all {
			if n, ok := a.(*net.IPNet); ok && n.IP.String() == address {
				return device.Name
			}
		}
	}
	return ""
}
