package table

import (
	"errors"
	"net"
	"os"
	"syscall"

	"cube/client/network/edge/shortage"
)

// shortageOf returns what this machine lacked for a dial that ended with err, or "".
func (b *Backend) shortageOf(err error) shortage.Kind {
	switch {
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return shortage.Connections
	case errors.Is(err, syscall.EAGAIN), errors.Is(err, syscall.EADDRNOTAVAIL) && b.hasSourceAddress():
		return shortage.Ports
	}
	return ""
}

func (b *Backend) hasSourceAddress() bool {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(b.Addr))
	if err == nil {
		_ = conn.Close()
	}
	return !errors.Is(err, syscall.EADDRNOTAVAIL)
}

// handleShortage records a shortage. If ports have run out, it lets the kernel reuse those of closed connections after
// a second instead of a minute. No socket option does that, and binding the ports would take them from other programs.
func (b *Backend) handleShortage(kind shortage.Kind) {
	b.service.shortages.Record(kind)
	const setting, kernelDefault = "/proc/sys/net/ipv4/tcp_tw_reuse", "2\n"
	if value, _ := os.ReadFile(setting); kind == shortage.Ports && string(value) == kernelDefault {
		_ = os.WriteFile(setting, []byte("1"), 0) // This fails without root. The shortage is still reported.
	}
}
