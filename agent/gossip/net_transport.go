package gossip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	maxPacketBytes = 64 << 10
	// receiveBufferBytes lets the kernel keep the packets of a large pool while the agent is busy.
	receiveBufferBytes = 2 << 20
	// errorPause keeps a loop from spinning while the process is out of file descriptors or memory.
	errorPause = 50 * time.Millisecond
)

// netTransport carries gossip over TCP and UDP. It replaces memberlist's transport, which allocates 64 KiB for every
// packet, even for one byte from a stranger. A few megabits of such packets would keep the garbage collector so busy
// that real packets get lost.
type netTransport struct {
	tcp     *net.TCPListener
	udp     *net.UDPConn
	streams chan net.Conn
	packets chan *memberlist.Packet
	running sync.WaitGroup
}

// newNetTransport listens on both protocols. With port 0, it takes the one that the kernel picks for TCP.
func newNetTransport(bind netip.AddrPort) (*netTransport, error) {
	tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(bind))
	if err != nil {
		return nil, err
	}
	t := &netTransport{tcp: tcp, streams: make(chan net.Conn), packets: make(chan *memberlist.Packet)}
	samePort := netip.AddrPortFrom(bind.Addr(), t.bound().Port())
	t.udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(samePort))
	if err != nil {
		tcp.Close()
		return nil, err
	}
	_ = t.udp.SetReadBuffer(receiveBufferBytes) // The kernel gives as much as it allows.
	t.running.Go(t.acceptStreams)
	t.running.Go(t.receivePackets)
	return t, nil
}

func (t *netTransport) bound() netip.AddrPort { return t.tcp.Addr().(*net.TCPAddr).AddrPort() }

func (t *netTransport) acceptStreams() {
	for {
		conn, err := t.tcp.Accept()
		switch {
		case err == nil:
			t.streams <- conn
		case errors.Is(err, net.ErrClosed):
			return
		default:
			time.Sleep(errorPause)
		}
	}
}

func (t *netTransport) receivePackets() {
	buffer := make([]byte, maxPacketBytes)
	for {
		n, from, err := t.udp.ReadFrom(buffer)
		switch {
		case err == nil:
			t.packets <- &memberlist.Packet{Buf: slices.Clone(buffer[:n]), From: from, Timestamp: time.Now()}
		case errors.Is(err, net.ErrClosed):
			return
		default:
			time.Sleep(errorPause)
		}
	}
}

// FinalAdvertiseAddr returns the given address, or without one, the address that the transport listens on.
func (t *netTransport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if ip == "" {
		return t.bound().Addr().Unmap().AsSlice(), int(t.bound().Port()), nil
	}
	addr, err := netip.ParseAddr(ip)
	if err != nil {
		return nil, 0, fmt.Errorf("invalid advertise address: %w", err)
	}
	return addr.Unmap().AsSlice(), port, nil
}

// WriteTo sends a packet.
func (t *netTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.udp.WriteTo(b, to)
	return time.Now(), err
}

// WriteToAddress sends a packet.
func (t *netTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

// DialTimeout opens a stream.
func (t *netTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", addr, timeout)
}

// DialAddressTimeout opens a stream.
func (t *netTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// PacketCh returns the packets that arrive. It must be read until Shutdown has returned.
func (t *netTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh returns the streams that arrive. It must be read until Shutdown has returned.
func (t *netTransport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown closes the sockets.
func (t *netTransport) Shutdown() error {
	defer t.running.Wait()
	return errors.Join(t.tcp.Close(), t.udp.Close())
}
