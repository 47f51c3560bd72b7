package netns

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cube/client/driver"
)

const innerName = "eth0"

// Connect gives a namespace a veth pair to the node, with the attachment's addresses. The pair is routed and not on the
// bridge, because Docker creates and deletes that. The kernel removes it with the namespace.
//
// The namespace only gets IPv6 if the machine forwards it. Turning that on would make the machine ignore its router.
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
	gateways := map[netip.Addr]netip.Addr{a.Address: a.Gateway}
	forwards6, _ := os.ReadFile("/proc/sys/net/ipv6/conf/all/forwarding") // missing without IPv6
	disabled6, _ := os.ReadFile("/proc/sys/net/ipv6/conf/default/disable_ipv6")
	if a.Address6.IsValid() && string(forwards6) == "1\n" && string(disabled6) == "0\n" {
		gateways[a.Address6] = netip.MustParseAddr("fe80::1")
	} else {
		_ = enable("ipv6", a.Link, "disable_ipv6")
	}
	// With route_localnet, a port can be published on a loopback address. The firewall closes the opposite direction.
	err := cmp.Or(enable("ipv4", a.Link, "forwarding"), enable("ipv4", a.Link, "route_localnet"),
		netlink.LinkSetUp(outer), Do(namespace, func() error { return configureInside(gateways, outer.HardwareAddr) }))
	for address := range gateways {
		err = cmp.Or(err, addNeighbor(outer, address, a.MAC()))
	}
	return err
}

// configureInside gives the inner interface each address, and a default route through that address's gateway.
func configureInside(gateways map[netip.Addr]netip.Addr, mac net.HardwareAddr) error {
	inner, err := netlink.LinkByName(innerName)
	if err != nil {
		return err
	}
	err = netlink.LinkSetUp(inner)
	for address, gateway := range gateways {
		own := &netlink.Addr{IPNet: netlink.NewIPNet(address.AsSlice()), Flags: unix.IFA_F_NODAD}
		err = cmp.Or(err, netlink.AddrAdd(inner, own), addNeighbor(inner, gateway, mac),
			netlink.RouteAdd(&netlink.Route{LinkIndex: inner.Attrs().Index, Gw: gateway.AsSlice()}))
	}
	return err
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

func enable(version, link, setting string) error {
	return os.WriteFile(fmt.Sprintf("/proc/sys/net/%s/conf/%s/%s", version, link, setting), []byte("1"), 0)
}
