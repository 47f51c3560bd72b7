package vip

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"cube/api"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// loopbackIndex is the index of lo in every network namespace.
const loopbackIndex = 1

// AddRoutes makes the DNS address local, so that sockets can be bound to it. It does nothing if the routes exist.
//
// The services are routed to lo. That way, a host without a default route can reach them, and no
// packets leave the machine while the nftables table is missing.
func (b *Block) AddRoutes() error {
	for _, route := range b.routes() {
		if err := except(netlink.RouteAdd(route), unix.EEXIST); err != nil {
			return fmt.Errorf("failed to add the routes for %s: %w", b.Prefix(), err)
		}
	}
	return nil
}

// AddIPv6Address is the IPv6 counterpart of AddRoutes.
func (b *Block) AddIPv6Address() error { return except(netlink.AddrAdd(b.address6()), unix.EEXIST) }

func (b *Block) deleteRoutes() (err error) {
	// The range of an abandoned block is unknown, so try each one that the block could be in.
	for bits := 8; bits <= 16; bits++ {
		guess := NewBlock(b.Prefix(), api.Network{Range: netip.PrefixFrom(b.first, bits).Masked()})
		for _, route := range guess.routes() {
			failure := except(netlink.RouteDel(route), unix.ESRCH)
			err = cmp.Or(err, failure)
		}
		failure := except(netlink.AddrDel(guess.address6()), unix.EADDRNOTAVAIL, unix.EOPNOTSUPP, unix.ENXIO)
		err = cmp.Or(err, failure)
	}
	if err != nil {
		return fmt.Errorf("failed to delete the routes for %s: %w", b.Prefix(), err)
	}
	return nil
}

// routes returns the block's routes. The local route serves while the bridge doesn't exist.
func (b *Block) routes() []*netlink.Route {
	route := func(to netip.Prefix, table int, scope netlink.Scope, kind int) *netlink.Route {
		return &netlink.Route{Dst: ipNet(to), Src: b.DNS().AsSlice(), LinkIndex: loopbackIndex, Table: table,
			Scope: scope, Type: kind, Protocol: unix.RTPROT_STATIC, Priority: 1 + b.index()} // blocks can share a route
	}
	return []*netlink.Route{
		route(only(b.DNS()), unix.RT_TABLE_LOCAL, netlink.SCOPE_HOST, unix.RTN_LOCAL),
		route(b.network.Services(), unix.RT_TABLE_MAIN, netlink.SCOPE_LINK, unix.RTN_UNICAST),
	}
}

// address6 returns the IPv6 address on lo. It is needed because a local route isn't enough to bind an IPv6 socket.
func (b *Block) address6() (netlink.Link, *netlink.Addr) {
	address := netip.PrefixFrom(IPv6(b.DNS()), IPv6Prefix(b.network.Prefix()).Bits())
	return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: loopbackIndex}},
		&netlink.Addr{IPNet: ipNet(address), Flags: unix.IFA_F_NODAD, Scope: unix.RT_SCOPE_HOST}
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func except(err error, harmless ...error) error {
	if slices.ContainsFunc(harmless, func(e error) bool { return errors.Is(err, e) }) {
		return nil
	}
	return err
}
