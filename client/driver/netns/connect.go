package netns

import (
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
	if err := enable(a.Link, "forwarding"); err != nil {
		return err
	}
	// With route_localnet, a port can be published on a loopback address. The firewall closes the opposite direction.
	if err := enable(a.Link, "route_localnet"); err != nil {
		return err
	}
	if err := netlink.LinkSetUp(outer); err != nil {
		return err
	}
	if err := Do(namespace, func() error { return configureInside(a, outer.HardwareAddr) }); err != nil {
		return err
	}
	if err := addNeighbor(outer, a.Address, a.MAC()); err != nil {
		return err
	}
	if err := FitAnswers(namespace, a.UDPCallers); err != nil {
		return err
	}
	return FollowSandbox(namespace, a)
}

// configureInside gives the inner interface its IPv4 address, and a default route.
func configureInside(a driver.Attachment, gatewayMAC net.HardwareAddr) error {
	inner, err := netlink.LinkByName(innerName)
	if err != nil {
		return err
	}
	own := &netlink.Addr{IPNet: netlink.NewIPNet(a.Address.AsSlice())}
	if err := netlink.LinkSetUp(inner); err != nil {
		return err
	}
	if err := netlink.AddrAdd(inner, own); err != nil {
		return err
	}
	if err := addNeighbor(inner, a.Gateway, gatewayMAC); err != nil {
		return err
	}
	return netlink.RouteAdd(&netlink.Route{LinkIndex: inner.Attrs().Index, Gw: a.Gateway.AsSlice()})
}

// addNeighbor makes an address reachable through a link. The outer end has no address, and might not answer ARP.
func addNeighbor(link netlink.Link, address netip.Addr, mac net.HardwareAddr) error {
	index := link.Attrs().Index
	neighbor := &netlink.Neigh{LinkIndex: index, IP: address.AsSlice(), HardwareAddr: mac, State: netlink.NUD_PERMANENT}
	if err := netlink.NeighSet(neighbor); err != nil {
		return err
	}
	return netlink.RouteReplace(&netlink.Route{LinkIndex: index, Dst: netlink.NewIPNet(address.AsSlice()),
		Scope: netlink.SCOPE_LINK})
}

func enable(link, setting string) error {
	return os.WriteFile(fmt.Sprintf("/proc/sys/net/ipv4/conf/%s/%s", link, setting), []byte("1"), 0)
}
