package web

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"cube/client/network/edge/tcpstate"
)

const (
	// livenessInterval is how often to check that the instance's machine is alive while waiting for a response.
	livenessInterval = time.Second
	// After suspectAfter unanswered packets in a row, the backend is ejected and replayable requests are retried on
	// another backend. Other requests can't be retried, so they only fail after deadAfter unanswered packets (about six
	// seconds).
	suspectAfter = 2
	deadAfter    = 5
)

var errUnreachable = errors.New("upstream host stopped responding")

// awaitResponse waits for the first byte of the response. It detects a dead host by watching for unacknowledged
// packets. The route's timeout starts again whenever the instance takes a part of the request.
func (c *instanceConn) awaitResponse(x *exchange) error {
	var delivered uint64
	probing := false
	for {
		_ = c.tcp.SetReadDeadline(time.Now().Add(livenessInterval))
		if _, err := c.reader.Peek(1); !errors.Is(err, os.ErrDeadlineExceeded) {
			if probing {
				_ = c.tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true})
			}
			return err
		}
		state := tcpstate.Of(c.tcp)
		if probing && state.Delivered != delivered {
			c.waited.Store(0)
		}
		delivered = state.Delivered
		if lost := state.Unanswered; lost >= suspectAfter {
			c.pool.backend.Eject()
			c.pool.closeIdle()
			if x.replayable() || lost >= deadAfter {
				return errUnreachable
			}
		}
		if time.Duration(c.waited.Add(1))*livenessInterval >= x.route.timeout() {
			return errResponseTimeout
		}
		if !probing {
			tcpstate.Probe(c.tcp)
			probing = true
		}
	}
}

// socket queries the kernel for the state of a TCP connection. It is not safe for concurrent use.
type socket struct {
	raw   syscall.RawConn
	read  func(fd uintptr) // allocated once, since quiet runs for every request
	empty bool
}

func newSocket(conn *net.TCPConn) *socket {
	s := &socket{}
	s.raw, _ = conn.SyscallConn() // only fails for a nil connection
	s.read = func(fd uintptr) { s.empty = readWouldBlock(fd) }
	return s
}

// quiet reports whether the peer has neither closed the connection nor sent anything. A connection that isn't quiet
// must not be reused.
func (s *socket) quiet() bool { return s.raw.Control(s.read) == nil && s.empty }

// limitUnsent makes writes to a client follow its progress. Otherwise, the kernel queues megabytes and blocks the next
// write until a third of them is gone, which takes a slow reader longer than idleTimeout.
func limitUnsent(conn net.Conn) {
	if tcp := tcpOf(conn); tcp != nil {
		tcpstate.LimitUnsent(tcp)
	}
}

// tcpOf returns the socket of a client's connection, or nil if the network is another one.
func tcpOf(conn net.Conn) *net.TCPConn {
	if proxied, ok := conn.(interface{ Raw() net.Conn }); ok { // begins with a PROXY header
		conn = proxied.Raw()
	}
	tcp, _ := conn.(*net.TCPConn)
	return tcp
}

func readWouldBlock(fd uintptr) bool {
	var b [1]byte
	_, err := syscall.Read(int(fd), b[:])
	return err == syscall.EAGAIN
}
