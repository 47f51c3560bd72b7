package web

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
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
// packets. A host that loses power stops sending ACKs without closing its connections, whereas a slow instance keeps
// sending ACKs. We can't use TCP_USER_TIMEOUT because it would also abort uploads that the instance reads slowly.
func (c *instanceConn) awaitResponse(x *exchange) error {
	for probing := false; ; probing = true {
		_ = c.tcp.SetReadDeadline(time.Now().Add(livenessInterval))
		if _, err := c.reader.Peek(1); !errors.Is(err, os.ErrDeadlineExceeded) {
			if probing {
				_ = c.tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true})
			}
			return err
		}
		if lost := c.socket.unanswered(); lost >= suspectAfter {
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
			probeEverySecond(c.tcp)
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

func probeEverySecond(conn *net.TCPConn) {
	_ = conn.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second})
}

// unanswered returns the number of consecutive unacknowledged retransmissions or keep-alive probes.
func (s *socket) unanswered() (n int) {
	_ = s.raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = int(max(info.Retransmits, info.Probes))
		}
	})
	return n
}

// setUserTimeout makes the kernel close the connection if the peer acknowledges nothing for d.
func (s *socket) setUserTimeout(d time.Duration) {
	_ = s.raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
	})
}

func readWouldBlock(fd uintptr) bool {
	var b [1]byte
	_, err := syscall.Read(int(fd), b[:])
	return err == syscall.EAGAIN
}
