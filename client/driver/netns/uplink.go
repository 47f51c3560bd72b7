package netns

import (
	"net"
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// EthernetMTU is the MTU that interfaces have by default.
	EthernetMTU = 1500
	// minMTU is the least that IPv6 accepts. The firewall fits TCP to a smaller one, and the kernel fragments the rest.
	minMTU = 1280

	// IPv6Settings has a directory for each interface of the calling thread's namespace, and "all" and "default".
	IPv6Settings = "/proc/sys/net/ipv6/conf/"

	// These addresses stand for the Internet when routes are looked up. Nothing is sent to them.
	anywhere4, anywhere6 = "1.0.0.0", "2000::1"
)

// Uplink is what a task's network takes from the machine's default routes.
type Uplink struct {
	MTU  int
	IPv6 bool // the machine has it, and forwards it
}

// ReadUplink returns the current Uplink, with an MTU of at most maxMTU.
func ReadUplink(maxMTU int) Uplink {
	u := Uplink{MTU: maxMTU, IPv6: MachineHasIPv6() && IPv6Setting("all", "forwarding") != "0"}
	for _, to := range []string{anywhere4, anywhere6} {
		if _, mtu := RouteTo(netip.MustParseAddr(to)); mtu > 0 {
			u.MTU = min(u.MTU, max(mtu, minMTU))
		}
	}
	return u
}

// DefaultSource returns the source of the machine's default route in the family of an address, or the zero value.
func DefaultSource(like netip.Addr) netip.Addr {
	to := anywhere4
	if like.Is6() {
		to = anywhere6
	}
	source, _ := RouteTo(netip.MustParseAddr(to))
	return source
}

// MachineHasIPv6 reports whether the machine has a default route for IPv6, and an address to use with it.
func MachineHasIPv6() bool {
	source, _ := RouteTo(netip.MustParseAddr(anywhere6))
	return source.IsGlobalUnicast()
}

// RouteTo returns the source address and the MTU for packets to an address, or zero values if there is no route. The
// MTU includes what routers have reported about the path.
func RouteTo(to netip.Addr) (source netip.Addr, mtu int) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return netip.Addr{}, 0
	}
	defer conn.Close()
	source = conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	level, option := unix.IPPROTO_IPV6, unix.IPV6_MTU
	if source.Is4() {
		level, option = unix.IPPROTO_IP, unix.IP_MTU
	}
	raw, _ := conn.SyscallConn() // only fails for a nil connection
	_ = raw.Control(func(fd uintptr) { mtu, _ = unix.GetsockoptInt(int(fd), level, option) })
	return source, mtu
}

// IPv6Setting returns one of the IPv6Settings, or "" if the interface has no IPv6.
func IPv6Setting(link, setting string) string {
	text, _ := os.ReadFile(IPv6Settings + link + "/" + setting)
	return strings.TrimSpace(string(text))
}

// SetIPv6 changes one of the IPv6Settings, unless it already has the value.
func SetIPv6(link, setting, value string) error {
	if IPv6Setting(link, setting) == value {
		return nil
	}
	return os.WriteFile(IPv6Settings+link+"/"+setting, []byte(value), 0)
}
