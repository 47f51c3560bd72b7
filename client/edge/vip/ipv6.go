package vip

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// IPv6 returns the IPv6 address that maps to the same service as the IPv4 address addr. It embeds addr in the unique
// local network fd63:7562:6500::/96, so both families share one registry and one address file.
func IPv6(addr netip.Addr) netip.Addr {
	a := addr.As4()
	return netip.AddrFrom16([16]byte{0xfd, 'c', 'u', 'b', 'e', 12: a[0], a[1], a[2], a[3]})
}

// IPv4 is the inverse of IPv6. It returns all other addresses unchanged.
func IPv4(addr netip.Addr) netip.Addr {
	a := addr.As16()
	if embedded := netip.AddrFrom4([4]byte(a[12:])); IPv6(embedded) == addr {
		return embedded
	}
	return addr
}

// IPv6Prefix is like IPv6, for a network.
func IPv6Prefix(p netip.Prefix) netip.Prefix { return netip.PrefixFrom(IPv6(p.Addr()), 96+p.Bits()) }

// HasIPv6 reports whether the containers on a bridge have IPv6 addresses. Link-local addresses don't count.
//
// It is called every second, so it only asks the kernel about the bridge. The net package would list all interfaces and
// their addresses, and every container adds one.
func HasIPv6(bridge string) bool {
	index, err := interfaceIndex(bridge)
	if err != nil {
		return false
	}
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return false
	}
	defer conn.Close()
	// Before Linux 4.20, this option doesn't exist, and the reply covers all interfaces.
	_ = conn.SetOption(netlink.GetStrictCheck, true)
	request := binary.NativeEndian.AppendUint32([]byte{unix.AF_INET6, 0, 0, 0}, index) // struct ifaddrmsg
	addresses, _ := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.RTM_GETADDR, Flags: netlink.Request | netlink.Dump}, Data: request})
	return slices.ContainsFunc(addresses, func(m netlink.Message) bool {
		if len(m.Data) < unix.SizeofIfAddrmsg || binary.NativeEndian.Uint32(m.Data[4:]) != index {
			return false
		}
		addr, _ := netip.AddrFromSlice(attribute(m.Data[unix.SizeofIfAddrmsg:], unix.IFA_ADDRESS))
		return addr.Is6() && addr.IsGlobalUnicast()
	})
}

func interfaceIndex(name string) (uint32, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return 0, err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	defer unix.Close(socket)
	err = unix.IoctlIfreq(socket, unix.SIOCGIFINDEX, request)
	return request.Uint32(), err
}
