// Package tcpstate asks the kernel about the other end of a TCP connection. A machine that has lost power stops
// acknowledging packets. The machine of a slow program still acknowledges them. TCP_USER_TIMEOUT can't tell the two
// apart: it also ends a connection whose reader keeps the window full.
package tcpstate

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// probeInterval is the shortest interval that the kernel offers for keep-alives.
const probeInterval = time.Second

// State describes what a connection has sent. It is zero once the connection has ended.
type State struct {
	Open       bool
	Pending    bool          // the peer has yet to acknowledge something that was written
	Delivered  uint64        // the bytes that it has acknowledged
	Unanswered int           // retransmissions or probes in a row that it hasn't answered
	Silence    time.Duration // since its last acknowledgment
}

// Of returns the state of a connection.
func Of(conn *net.TCPConn) (s State) {
	raw, _ := conn.SyscallConn() // only fails for a nil connection
	_ = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil || info.State == unix.BPF_TCP_CLOSE {
			return
		}
		s = State{Open: true, Pending: info.Unacked > 0 || info.Notsent_bytes > 0, Delivered: info.Bytes_acked,
			Unanswered: int(info.Probes), Silence: time.Duration(info.Last_ack_recv) * time.Millisecond}
		// A peer that is short of memory answers a retransmission, but doesn't accept it.
		if info.Last_data_sent < info.Last_ack_recv {
			s.Unanswered = max(s.Unanswered, int(info.Retransmits))
		}
	})
	return s
}

// Probe makes the kernel send a keep-alive every second while the connection is idle.
func Probe(conn *net.TCPConn) {
	_ = conn.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: probeInterval, Interval: probeInterval})
}

// WhenDead calls f if the peer's machine leaves all packets unanswered for the given time. It doesn't block, and
// watches until the connection ends. The kernel probes a full window less and less often, so a machine that dies behind
// one can take four minutes to notice.
func WhenDead(conn *net.TCPConn, after time.Duration, f func()) {
	Probe(conn)
	var waited time.Duration // counted in steps, so that a pause of this machine isn't blamed on the peer
	var check func()
	check = func() {
		s := Of(conn)
		waited += probeInterval
		if s.Unanswered == 0 {
			waited = 0
		}
		if s.Unanswered > 1 && min(waited, s.Silence) >= after {
			f()
		} else if s.Open {
			time.AfterFunc(probeInterval, check)
		}
	}
	time.AfterFunc(probeInterval, check)
}

// LimitUnsent keeps the kernel from queueing megabytes for a peer that reads slowly.
func LimitUnsent(conn *net.TCPConn) {
	const maxUnsentBytes = 128 << 10 // Data in flight doesn't count, so a fast reader is no slower.
	raw, _ := conn.SyscallConn()     // only fails for a nil connection
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes)
	})
}
