package memnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

// packetQueue is the number of packets buffered for memberlist. Further packets are dropped, as with a full socket
// buffer.
const packetQueue = 1024

// Transport is a host's gossip endpoint. Packets and connections share a port.
type Transport struct {
	host    *Host
	addr    netip.AddrPort
	streams *listener
	packets chan *memberlist.Packet
	ctx     context.Context // Shutdown cancels this context to abort pending dials.
	cancel  context.CancelFunc
}

var _ memberlist.NodeAwareTransport = (*Transport)(nil)

// Transport opens a gossip endpoint on "ip:port", like Listen.
func (h *Host) Transport(addr string) (*Transport, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	l, err := h.listen(addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	t := &Transport{
		host:    h,
		addr:    l.addr.AddrPort(),
		streams: l,
		packets: make(chan *memberlist.Packet, packetQueue),
		ctx:     ctx,
		cancel:  cancel,
	}
	h.packets[l.addr.Port] = t
	return t, nil
}

// enqueue queues a packet. The caller must hold net.mu.
func (t *Transport) enqueue(b []byte, from net.Addr) {
	if len(b) == 0 {
		return
	}
	select {
	case t.packets <- &memberlist.Packet{Buf: b, From: from, Timestamp: time.Now()}:
	default:
	}
}

// FinalAdvertiseAddr returns the given address if set, or the transport's own address otherwise.
func (t *Transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if ip == "" {
		return net.ParseIP(t.host.ip), int(t.addr.Port()), nil
	}
	a := net.ParseIP(ip)
	if a == nil {
		return nil, 0, fmt.Errorf("%q is not an IP address", ip)
	}
	if port == 0 {
		port = int(t.addr.Port())
	}
	return a, port, nil
}

// WriteTo sends a packet. Delivery failures are not reported.
func (t *Transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, fmt.Errorf("failed to send to %s: %w", addr, err)
	}
	if t.ctx.Err() != nil {
		return time.Time{}, net.ErrClosed
	}
	t.host.net.send(t, to, b)
	return time.Now(), nil
}

// WriteToAddress is the same as WriteTo.
func (t *Transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

// PacketCh returns the channel of received packets.
func (t *Transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh returns the channel of incoming connections.
func (t *Transport) StreamCh() <-chan net.Conn { return t.streams.queue }

// DialTimeout connects to another endpoint.
func (t *Transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	return t.host.Dial(ctx, addr)
}

// DialAddressTimeout is the same as DialTimeout.
func (t *Transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// Shutdown closes the endpoint.
func (t *Transport) Shutdown() error {
	t.cancel()
	t.host.net.mu.Lock()
	if t.host.packets[int(t.addr.Port())] == t {
		delete(t.host.packets, int(t.addr.Port()))
	}
	t.host.net.mu.Unlock()
	return t.streams.Close()
}
