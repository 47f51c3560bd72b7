package session

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

func tcpAcknowledged(conn *net.TCPConn, within time.Duration) (yes bool) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // It only fails if the connection is closed.
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		// Probes counts unanswered attempts while nothing can be sent, because of a full window or a missing route.
		nothingPending := info.Unacked == 0 && info.Probes == 0
		yes = nothingPending || time.Duration(info.Last_ack_recv)*time.Millisecond < within
	})
	return yes
}
