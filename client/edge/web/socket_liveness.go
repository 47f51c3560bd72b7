package web

import (
	"time"

	"golang.org/x/sys/unix"
)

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
