package stream

import (
	"cmp"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// buffer is large enough for the largest UDP datagram.
type buffer [64 << 10]byte

// reader reads from a socket without holding a buffer while it waits. This reduces the memory used by idle connections.
type reader struct {
	conn   syscall.RawConn
	pool   *sync.Pool
	buffer *buffer
	n      int
	err    error
}

func (p *Proxy) newReader(conn syscall.Conn) *reader {
	raw, _ := conn.SyscallConn() // This only fails for a nil connection.
	return &reader{conn: raw, pool: &p.buffers}
}

// next waits for data, which is valid until the next call. At EOF, it returns an empty result and a nil error.
func (r *reader) next() ([]byte, error) {
	err := r.conn.Read(r.try)
	if err := cmp.Or(err, r.err); err != nil {
		return nil, err
	}
	return r.buffer[:r.n], nil
}

func (r *reader) try(fd uintptr) (done bool) {
	if r.buffer == nil {
		r.buffer = r.pool.Get().(*buffer)
	}
	for {
		r.n, r.err = unix.Read(int(fd), r.buffer[:])
		if r.err != unix.EINTR {
			break
		}
	}
	if r.err == unix.EAGAIN {
		r.release()
		return false
	}
	return true
}

func (r *reader) release() {
	if r.buffer != nil {
		r.pool.Put(r.buffer)
		r.buffer = nil
	}
}

// setOption sets a socket option, unless the socket is already closed.
func setOption(conn syscall.Conn, level, option, value int) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), level, option, value) })
	}
}

// ipOf returns the IP address of a TCP peer.
func ipOf(addr net.Addr) netip.Addr {
	tcp, _ := addr.(*net.TCPAddr)
	return plain(tcp.AddrPort().Addr())
}

// plain normalizes addr so that it can be matched against a netip.Prefix.
func plain(addr netip.Addr) netip.Addr { return addr.Unmap().WithZone("") }

// requestLocalAddress makes the kernel report each datagram's destination address. On a machine with several addresses,
// the reply must come from the same address, or the client ignores it.
func requestLocalAddress(conn *net.UDPConn) {
	if conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Is4() {
		setOption(conn, unix.IPPROTO_IP, unix.IP_PKTINFO, 1)
	} else {
		setOption(conn, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1) // covers IPv4 on a dual-stack socket
	}
}

// parseLocalAddress returns the address in a datagram's control message, or the zero value.
func parseLocalAddress(control []byte) netip.Addr {
	if len(control) < unix.SizeofCmsghdr {
		return netip.Addr{}
	}
	_, data, _, _ := unix.ParseOneSocketControlMessage(control)
	switch len(data) {
	case unix.SizeofInet4Pktinfo:
		return netip.AddrFrom4([4]byte(data[8:])) // Inet4Pktinfo.Addr
	case unix.SizeofInet6Pktinfo:
		return netip.AddrFrom16([16]byte(data))
	}
	return netip.Addr{}
}

// sendFrom returns the control message that sets the source address of a datagram.
func sendFrom(local netip.Addr) []byte {
	switch {
	case local.Is4():
		return unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: local.As4()})
	case local.Is6():
		return unix.PktInfo6(&unix.Inet6Pktinfo{Addr: local.As16()})
	}
	return nil
}
