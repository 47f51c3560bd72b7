package netns

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cube/client/driver"
)

// BridgeRouteMetric marks the IPv6 route that FollowBridge adds. If the engine has one, that comes first.
const BridgeRouteMetric = 2048

func gateway6() netip.Addr { return netip.MustParseAddr("fe80::1") }

// SandboxUplink returns the Uplink for sandboxes. They also get IPv6 without a default route, if another program has
// turned on forwarding, because service names may then have IPv6 addresses.
func SandboxUplink() Uplink {
	u := ReadUplink(EthernetMTU)
	if !u.IPv6 {
		u.IPv6 = IPv6Setting("all", "forwarding") == "1" && IPv6Setting("default", "disable_ipv6") == "0"
	}
	return u
}

// FollowSandbox applies the SandboxUplink to a namespace that Connect has set up. Its connections stay open.
func FollowSandbox(namespace *os.File, a driver.Attachment) error {
	u := SandboxUplink()
	outer, err := netlink.LinkByName(a.Link)
	if err != nil {
		return err
	}
	if !u.IPv6 || !a.Address6.IsValid() {
		_ = SetIPv6(a.Link, "disable_ipv6", "1") // The kernel may have no IPv6.
	} else {
		if err := enableIPv6(a.Link); err != nil {
			return err
		}
		if err := addNeighbor(outer, a.Address6, a.MAC()); err != nil {
			return err
		}
	}
	return follow(namespace, a, u, outer.Attrs().HardwareAddr)
}

// FollowBridge applies u to the bridge that an engine has created.
func FollowBridge(b *driver.Bridge, u Uplink) error {
	bridge, err := netlink.LinkByName(b.Name)
	if err != nil {
		return err
	}
	if err := setMTU(bridge, u.MTU); err != nil || !u.IPv6 {
		return err
	}
	network := func(address netip.Addr, bits int) *net.IPNet {
		return &net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(bits, 128)}
	}
	if err := enableIPv6(b.Name); err != nil {
		return err
	}
	address := &netlink.Addr{IPNet: network(gateway6(), 64), Flags: unix.IFA_F_NODAD}
	if err := unlessExists(netlink.AddrAdd(bridge, address)); err != nil {
		return err
	}
	return unlessExists(netlink.RouteAdd(&netlink.Route{LinkIndex: bridge.Attrs().Index, Priority: BridgeRouteMetric,
		Dst: network(b.Subnet6.Addr(), b.Subnet6.Bits())}))
}

// FollowContainer applies u to a container on that bridge. Its connections stay open. Without an Address6, its IPv6 is
// left alone. It fails if the engine hasn't connected the namespace yet.
func FollowContainer(namespace *os.File, a driver.Attachment, u Uplink) error {
	return follow(namespace, a, u, nil)
}

// follow changes both ends of a veth pair. It needs gatewayMAC if the gateway doesn't answer neighbor discovery.
func follow(namespace *os.File, a driver.Attachment, u Uplink, gatewayMAC net.HardwareAddr) error {
	var outerIndex int
	err := Do(namespace, func() error {
		inner, err := netlink.LinkByName(innerName)
		if err != nil {
			return err
		}
		// A starting container's process is in the machine's own namespace at first.
		if !bytes.Equal(inner.Attrs().HardwareAddr, a.MAC()) || inner.Attrs().Flags&net.FlagUp == 0 {
			return errors.New("the task's interface is not up")
		}
		outerIndex = inner.Attrs().ParentIndex
		if err := setMTU(inner, u.MTU); err != nil || !a.Address6.IsValid() {
			return err
		}
		return switchIPv6(inner, a.Address6, u.IPv6, gatewayMAC)
	})
	if err != nil {
		return err
	}
	outer, err := netlink.LinkByIndex(outerIndex)
	if err != nil {
		return err
	}
	return setMTU(outer, u.MTU)
}

// switchIPv6 adds or removes a task's address and its default route.
func switchIPv6(inner netlink.Link, address netip.Addr, on bool, gatewayMAC net.HardwareAddr) error {
	own := &netlink.Addr{IPNet: netlink.NewIPNet(address.AsSlice()), Flags: unix.IFA_F_NODAD}
	route := &netlink.Route{LinkIndex: inner.Attrs().Index, Gw: gateway6().AsSlice()}
	if !on {
		_ = errors.Join(netlink.RouteDel(route), netlink.AddrDel(inner, own)) // Most tasks never had them.
		return nil
	}
	// Before version 26, Docker turns IPv6 off for lo too. Calls to ::1 would then take the default route.
	if err := enableIPv6("lo"); err != nil {
		return err
	}
	if err := enableIPv6(innerName); err != nil {
		return err
	}
	if gatewayMAC != nil {
		if err := addNeighbor(inner, gateway6(), gatewayMAC); err != nil {
			return err
		}
	}
	if err := unlessExists(netlink.AddrAdd(inner, own)); err != nil {
		return err
	}
	return unlessExists(netlink.RouteAdd(route))
}

// enableIPv6 is for the interfaces between tasks and the node, where nobody may advertise a router.
func enableIPv6(link string) error {
	if err := SetIPv6(link, "accept_ra", "0"); err != nil {
		return err
	}
	return SetIPv6(link, "disable_ipv6", "0")
}

func setMTU(link netlink.Link, mtu int) error {
	if link.Attrs().MTU == mtu {
		return nil
	}
	return netlink.LinkSetMTU(link, mtu)
}

func unlessExists(err error) error {
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}
