package netns

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"

	"cube/client/driver"
)

const innerName = "eth0"

// Connect gives a namespace a veth pair to the node, with the attachment's addresses. The pair is routed and not on the
// bridge, because Docker creates and deletes that. The kernel removes it with the namespace.
func Connect(namespace *os.File, a driver.Attachment) error {
	if err := connect(namespace, a); err != nil {
		return fmt.Errorf("failed to set up the network interface %s: %w", a.Link, err)
	}
	return nil
}

func connect(namespace *os.File, a driver.Attachment) error {
	if old, err := netlink.LinkByName(a.Link); err == nil { // The kernel removes a namespace in the background.
		_ = netlink.LinkDel(old)
	}
	outer := netlink.NewVeth(netlink.NewLinkAttrs())
	outer.Name = a.Link
	outer.HardwareAddr = driver.Member{Address: a.Gateway}.MAC()
	outer.PeerName = innerName
	outer.PeerHardwareAddr = a.MAC()
	outer.PeerNamespace = netlink.NsFd(namespace.Fd())
	if err := netlink.LinkAdd(outer); err != nil {
		return err
	}
	// With route_localnet, a port can be published on a loopback address. The firewall closes the opposite direction.
	return cmp.Or(enable(a.Link, "forwarding"), enable(a.Link, "route_localnet"), netlink.LinkSetUp(outer),
		Do(namespace, func() error { return configureInside(a, outer.HardwareAddr) }),
		addNeighbor(outer, a.Address, a.MAC()), FollowSandbox(namespace, a))
}

// configureInside gives the inner interface its IPv4 address, and a default route.
func configureInside(a driver.Attachment, gatewayMAC net.HardwareAddr) error {
	inner, err := netlink.LinkByName(innerName)
	if err != nil {
		return err
	}
	own := &netlink.Addr{IPNet: netlink.NewIPNet(a.Address.AsSlice())}
	return cmp.Or(netlink.LinkSetUp(inner), netlink.AddrAdd(inner, own), addNeighbor(inner, a.Gateway, gatewayMAC),
		netlink.RouteAdd(&netlink.Route{LinkIndex: inner.Attrs().Index, Gw: a.Gateway.AsSlice()}))
}

// addNeighbor makes an address reachable through a link. The outer end has no address, and might not answer ARP.
func addNeighbor(link netlink.Link, address netip.Addr, mac net.HardwareAddr) error {
	index := link.Attrs().Index
	return cmp.Or(
		netlink.NeighSet(&netlink.Neigh{LinkIndex: index, IP: address.AsSlice(), HardwareAddr: mac,
			State: netlink.NUD_PERMANENT}),
		netlink.RouteReplace(&netlink.Route{LinkIndex: index, Dst: netlink.NewIPNet(address.AsSlice()),
			Scope: netlink.SCOPE_LINK}))
}

func enable(link, setting string) error {
	return os.WriteFile(fmt.Sprintf("/proc/sys/net/ipv4/conf/%s/%s", link, setting), []byte("1"), 0)
}
