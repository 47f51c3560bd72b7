package web

import (
	"net"
	"syscall"
	"time"
)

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
