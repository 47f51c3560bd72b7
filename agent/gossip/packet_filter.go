package gossip

import (
	"context"
	"encoding/binary"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"cube/api"
	"cube/internal/lib/budget"
)

// filteredTransport validates incoming data before it reaches memberlist. As of v0.6, memberlist is vulnerable to
// malformed input. A state exchange with a truncated version list causes a panic, a user message can trigger an
// unbounded allocation, and a 64 KB packet of compressed zeros expands to 80 MB. The filter inspects every packet and
// the first message on every stream, and rejects message types that Cube doesn't use. It also cancels pending dials
// when the pool is closed, and encrypts all traffic (see encryption.go).
type filteredTransport struct {
	memberlist.NodeAwareTransport
	keys    keyring
	budget  *budget.Budget // may be nil
	table   *memberTable
	paths   *paths
	servers func() []string // answers discovery requests
	streams chan net.Conn
	packets chan *memberlist.Packet
	ctx     context.Context // canceled by Shutdown to abort pending dials
	cancel  context.CancelFunc
	once    sync.Once
	closed  chan struct{} // closed once the underlying transport has shut down
	done    sync.WaitGroup
}

// The memberlist message types used by this pool. Streams start with a ping, ack, push-pull or error message. Packets
// may contain any type except push-pull and error. The pool never sends compressed, encrypted or labeled messages.
const (
	msgPing         = 0
	msgIndirectPing = 1
	msgAck          = 2
	msgSuspect      = 3
	msgAlive        = 4
	msgDead         = 5
	msgPushPull     = 6
	msgCompound     = 7
	msgUser         = 8
	msgNack         = 11
	msgHasCRC       = 12
	msgError        = 13
)

func newFilteredTransport(inner memberlist.NodeAwareTransport, c Config, table *memberTable, paths *paths,
	servers func() []string) *filteredTransport {
	ctx, cancel := context.WithCancel(context.Background())
	g := &filteredTransport{NodeAwareTransport: inner, ctx: ctx, cancel: cancel, closed: make(chan struct{}),
		keys: c.Keys, budget: c.Budget, table: table, paths: paths, servers: servers}
	g.streams, g.packets = make(chan net.Conn), make(chan *memberlist.Packet)
	g.done.Add(2)
	go g.forwardStreams()
	go g.forwardPackets()
	return g
}

// forwardStreams wraps incoming streams. It must keep running until the underlying transport has shut down, because the
// shutdown blocks until all pending streams have been accepted.
func (g *filteredTransport) forwardStreams() {
	defer g.done.Done()
	for {
		select {
		case conn := <-g.NodeAwareTransport.StreamCh():
			if g.budget != nil {
				conn = g.budget.Admit(conn)
			}
			select {
			case g.streams <- &checkedConn{Conn: &encryptedConn{Conn: conn, keys: g.keys, servers: g.servers}}:
			case <-g.ctx.Done():
				conn.Close()
			}
		case <-g.closed:
			return
		}
	}
}

// forwardPackets passes valid packets on to memberlist and drops the rest. It runs until the underlying transport has
// shut down.
func (g *filteredTransport) forwardPackets() {
	defer g.done.Done()
	for {
		select {
		case p := <-g.NodeAwareTransport.PacketCh():
			var err error
			p.Buf, err = g.keys.open(packetLabel, p.Buf)
			if err != nil || !allowedPacket(p.Buf) {
				continue
			}
			g.paths.noteSender(p.From)
			select {
			case g.packets <- p:
			case <-g.ctx.Done():
			}
		case <-g.closed:
			return
		}
	}
}

// WriteTo sends a packet to addr. See WriteToAddress.
func (g *filteredTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	return g.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress encrypts a packet, and sends it to every address that may lead to the member. It succeeds if one send
// succeeds. Otherwise, it returns the first error.
func (g *filteredTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	sealed, err := g.keys.seal(packetLabel, b)
	if err != nil {
		return time.Time{}, err
	}
	var sent time.Time
	for i, addr := range g.pathsTo(a) {
		at, failure := g.NodeAwareTransport.WriteToAddress(sealed, memberlist.Address{Addr: addr, Name: a.Name})
		if i == 0 || failure == nil {
			sent, err = at, failure
		}
	}
	return sent, err
}

func (g *filteredTransport) pathsTo(a memberlist.Address) []string {
	if a.Name == "" { // a join
		return []string{a.Addr}
	}
	return g.paths.addressesOf(api.Member{GossipAddr: a.Addr, ExternalAddress: g.table.externalAddress(a.Name)})
}

// PacketCh returns the filtered packets.
func (g *filteredTransport) PacketCh() <-chan *memberlist.Packet { return g.packets }

// allowedPacket reports whether a packet contains only message types that Cube uses.
func allowedPacket(packet []byte) bool {
	const crcHeader = 5
	if len(packet) > crcHeader && packet[0] == msgHasCRC {
		packet = packet[crcHeader:]
	}
	if len(packet) < 2 || packet[0] != msgCompound {
		return allowedMessage(packet)
	}
	n := int(packet[1])
	lengths := packet[2:]
	if len(lengths) < 2*n {
		return false
	}
	parts := lengths[2*n:]
	for i := range n {
		size := int(binary.BigEndian.Uint16(lengths[2*i:]))
		if size > len(parts) || !allowedMessage(parts[:size]) {
			return false
		}
		parts = parts[size:]
	}
	return true
}

// allowedMessage reports whether the message's type is allowed in a packet.
func allowedMessage(message []byte) bool {
	if len(message) == 0 {
		return false
	}
	switch message[0] {
	case msgPing, msgIndirectPing, msgAck, msgSuspect, msgAlive, msgDead, msgUser, msgNack:
		return true
	}
	return false
}

// StreamCh returns the filtered streams.
func (g *filteredTransport) StreamCh() <-chan net.Conn { return g.streams }

// DialTimeout connects to addr. See DialAddressTimeout.
func (g *filteredTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return g.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout connects to a member. The member's responses are validated in the same way as incoming streams.
func (g *filteredTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	var failure error
	paths := g.pathsTo(a)
	for _, addr := range paths {
		conn, err := g.dial(memberlist.Address{Addr: addr, Name: a.Name}, timeout/time.Duration(len(paths)))
		if err == nil {
			return &checkedConn{Conn: &encryptedConn{Conn: conn, keys: g.keys, dialed: true}}, nil
		}
		failure = err
	}
	return nil, failure
}

func (g *filteredTransport) dial(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if _, real := g.NodeAwareTransport.(*netTransport); real {
		d := net.Dialer{Timeout: timeout}
		return d.DialContext(g.ctx, "tcp", a.Addr)
	}
	return g.NodeAwareTransport.DialAddressTimeout(a, timeout)
}

// Shutdown cancels pending dials and shuts down the underlying transport.
func (g *filteredTransport) Shutdown() (err error) {
	g.once.Do(func() {
		g.cancel()
		err = g.NodeAwareTransport.Shutdown()
		close(g.closed)
		g.done.Wait()
	})
	return err
}
