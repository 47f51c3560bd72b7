package hang

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// Peer returns a Conn for the process that listens at the other end. In another PID namespace, it has no PID.
func Peer(conn *net.UnixConn, limit time.Duration) Conn {
	c := Conn{Stream: conn, Limit: limit}
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				c.PID = int(peer.Pid)
			}
		})
	}
	return c
}
