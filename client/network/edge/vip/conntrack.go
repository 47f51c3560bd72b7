package vip

import (
	"encoding/binary"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"

	"cube/client/driver"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// From linux/netfilter/nfnetlink_conntrack.h.
const (
	ctGet    = unix.NFNL_SUBSYS_CTNETLINK<<8 | 1
	ctDelete = unix.NFNL_SUBSYS_CTNETLINK<<8 | 2

	ctaOriginal, ctaReply                          = 1, 2
	ctaIP, ctaProto                                = 1, 2
	ctaSource4, ctaDestination4                    = 1, 2
	ctaSource6, ctaDestination6                    = 3, 4
	ctaProtocol, ctaSourcePort, ctaDestinationPort = 1, 2, 3
)

// Conntrack looks up the original destination of redirected traffic in the kernel's connection tracking table. It is
// safe for concurrent use.
type Conntrack struct {
	mu   sync.Mutex // held until the current request is acknowledged
	conn *netlink.Conn
}

// OpenConntrack opens a netlink connection. The caller must close the result.
func OpenConntrack() (*Conntrack, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, err
	}
	return &Conntrack{conn: conn}, nil
}

// Close closes the netlink connection.
func (c *Conntrack) Close() error { return c.conn.Close() }

// TCPDestination returns the original destination of a redirected TCP connection.
func (c *Conntrack) TCPDestination(conn *net.TCPConn) (netip.AddrPort, error) {
	local := conn.LocalAddr().(*net.TCPAddr).AddrPort()
	if !local.Addr().Is4() {
		return c.destination(tuple{unix.IPPROTO_TCP, local, conn.RemoteAddr().(*net.TCPAddr).AddrPort()})
	}
	// The socket option is faster than netlink. Package unix has no getter for a sockaddr_in, but IPv6Mreq is large
	// enough to hold one.
	var option *unix.IPv6Mreq
	raw, err := conn.SyscallConn()
	if err != nil {
		return netip.AddrPort{}, err
	}
	closed := raw.Control(func(fd uintptr) {
		option, err = unix.GetsockoptIPv6Mreq(int(fd), unix.SOL_IP, unix.SO_ORIGINAL_DST)
	})
	if err := errors.Join(closed, err); err != nil {
		return netip.AddrPort{}, err
	}
	ip, port := option.Multiaddr[4:8], option.Multiaddr[2:4] // sin_addr and sin_port
	return addrPort(ip, port), nil
}

// UDPDestination returns the original destination of a datagram, given the client's address and the local address at
// which the datagram arrived.
func (c *Conntrack) UDPDestination(client, local netip.AddrPort) (netip.AddrPort, error) {
	return c.destination(tuple{unix.IPPROTO_UDP, local, client})
}

func (c *Conntrack) destination(reply tuple) (netip.AddrPort, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Many kernels flag the reply as multipart but never terminate it. Request an acknowledgment to mark the end.
	entries, err := c.execute(ctGet, netlink.Acknowledge, reply.request(ctaReply))
	if err == nil && len(entries) == 1 {
		_, err = c.conn.Receive()
	}
	if err != nil {
		return netip.AddrPort{}, err
	}
	return parseTuple(entries[0], ctaOriginal).destination, nil
}

func (c *Conntrack) execute(op netlink.HeaderType, flags netlink.HeaderFlags, body []byte) ([]netlink.Message, error) {
	return c.conn.Execute(netlink.Message{Header: netlink.Header{Type: op, Flags: netlink.Request | flags}, Data: body})
}

// deleteStaleFlows deletes the conntrack entries that point to the sockets of a previous process or to a previous
// sandbox, or were created while the nftables table was missing. NAT rules only see the first packet of a flow, so a
// UDP client that keeps sending would otherwise never recover.
func (b *Block) deleteStaleFlows(r Redirect) error {
	c, err := OpenConntrack()
	if err != nil {
		return err
	}
	defer c.Close()
	entries, err := c.execute(ctGet, netlink.Dump, nfgenmsg(unix.AF_UNSPEC))
	if err != nil {
		return err
	}
	misses := b.missesSandbox()
	for _, entry := range entries {
		original := parseTuple(entry, ctaOriginal)
		socket := parseTuple(entry, ctaReply).source
		staleRedirect := b.redirects(original, socket) && b.stale(r, original, socket)
		if !staleRedirect && !misses(original, socket) {
			continue
		}
		_, err := c.execute(ctDelete, netlink.Acknowledge, original.request(ctaOriginal))
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
	}
	return nil
}

// udpTargets returns the address of the sandbox behind each UDP host port.
func udpTargets(members []driver.Member) map[uint16]netip.Addr {
	targets := map[uint16]netip.Addr{}
	for _, m := range members {
		for _, p := range m.Ports {
			if m.Sandbox && p.UDP {
				targets[p.Number] = m.Address
			}
		}
	}
	return targets
}

func addressesOf(members []driver.Member) map[netip.Addr]bool {
	addresses := map[netip.Addr]bool{}
	for _, m := range members {
		addresses[m.Address] = true
	}
	return addresses
}

// leavesStaleFlows reports whether a sandbox has left, or has got a UDP port. Docker looks after its containers' flows.
func leavesStaleFlows(before, after []driver.Member) bool {
	stays := addressesOf(after)
	return !maps.Equal(udpTargets(before), udpTargets(after)) ||
		slices.ContainsFunc(before, func(m driver.Member) bool { return m.Sandbox && !stays[m.Address] })
}

// missesSandbox returns a test for two kinds of stale UDP flow. The first kind uses a free address, whose next owner
// would inherit the flow. The second kind is for a sandbox's port, but leads elsewhere. The second kind includes the
// machine's own calls to that port number. Their next packet restores the entry.
func (b *Block) missesSandbox() func(original tuple, socket netip.AddrPort) bool {
	targets, used := udpTargets(b.members), addressesOf(b.members)
	used[b.DNS()] = true
	free := func(a netip.AddrPort) bool { return b.Contains(a.Addr()) && !used[IPv4(a.Addr())] }
	return func(original tuple, socket netip.AddrPort) bool {
		if original.protocol != unix.IPPROTO_UDP {
			return false
		}
		target, ok := targets[original.destination.Port()]
		leadsElsewhere := ok && socket.Addr() != target && !b.Contains(original.source.Addr())
		return leadsElsewhere || free(socket) || free(original.source)
	}
}

// redirects reports whether a flow is for this block's edge. Other clients may have the same service addresses.
func (b *Block) redirects(original tuple, socket netip.AddrPort) bool {
	if original.destination == netip.AddrPortFrom(b.DNS(), 53) {
		return true
	}
	if !b.network.Services().Contains(IPv4(original.destination.Addr())) {
		return false
	}
	return b.Contains(socket.Addr()) || socket == original.destination
}

func (b *Block) stale(r Redirect, original tuple, socket netip.AddrPort) bool {
	switch {
	case original.protocol == unix.IPPROTO_TCP:
		return socket == original.destination // A previous process may still be serving the redirected connections.
	case original.protocol != unix.IPPROTO_UDP:
		return false
	case original.destination == netip.AddrPortFrom(b.DNS(), 53):
		return socket != netip.AddrPortFrom(b.DNS(), r.DNS.UDP)
	}
	return socket != netip.AddrPortFrom(b.DNS(), r.Proxy.UDP) &&
		socket != netip.AddrPortFrom(IPv6(b.DNS()), r.Proxy6.UDP)
}

// tuple identifies one direction of a flow.
type tuple struct {
	protocol            byte
	source, destination netip.AddrPort
}

func nfgenmsg(family byte) []byte { return []byte{family, unix.NFNETLINK_V0, 0, 0} }

func (t tuple) request(direction uint16) []byte {
	var source, destination uint16 = ctaSource4, ctaDestination4
	if t.source.Addr().Is6() {
		source, destination = ctaSource6, ctaDestination6
	}
	fields := encode(nil, func(e *netlink.AttributeEncoder) {
		e.Bytes(netlink.Nested|ctaIP, encode(nil, func(e *netlink.AttributeEncoder) {
			e.Bytes(source, t.source.Addr().AsSlice())
			e.Bytes(destination, t.destination.Addr().AsSlice())
		}))
		e.Bytes(netlink.Nested|ctaProto, encode(nil, func(e *netlink.AttributeEncoder) {
			e.Uint8(ctaProtocol, t.protocol)
			e.Bytes(ctaSourcePort, portBytes(t.source.Port()))
			e.Bytes(ctaDestinationPort, portBytes(t.destination.Port()))
		}))
	})
	return encode(nfgenmsg(byte(versionOf(t.source.Addr()))), func(e *netlink.AttributeEncoder) {
		e.Bytes(netlink.Nested|direction, fields)
	})
}

// parseTuple returns the zero value for protocols without ports.
func parseTuple(entry netlink.Message, direction uint16) tuple {
	fields := attribute(entry.Data[len(nfgenmsg(0)):], direction)
	ip, proto := attribute(fields, ctaIP), attribute(fields, ctaProto)
	if attribute(proto, ctaSourcePort) == nil {
		return tuple{}
	}
	return tuple{
		protocol:    attribute(proto, ctaProtocol)[0],
		source:      addrPort(attribute(ip, ctaSource4, ctaSource6), attribute(proto, ctaSourcePort)),
		destination: addrPort(attribute(ip, ctaDestination4, ctaDestination6), attribute(proto, ctaDestinationPort)),
	}
}

// attribute returns the first attribute that has one of the given types, or nil.
func attribute(attributes []byte, types ...uint16) []byte {
	d, err := netlink.NewAttributeDecoder(attributes)
	if err != nil {
		return nil
	}
	for d.Next() {
		if slices.Contains(types, d.Type()) {
			return d.Bytes()
		}
	}
	return nil
}

func addrPort(ip, port []byte) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(port))
}

// encode appends netlink attributes to header.
func encode(header []byte, attributes func(*netlink.AttributeEncoder)) []byte {
	e := netlink.NewAttributeEncoder()
	attributes(e)
	encoded, _ := e.Encode() // This only fails for attributes over 64 KiB.
	return append(header, encoded...)
}
