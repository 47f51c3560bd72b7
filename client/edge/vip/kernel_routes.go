package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"net/netip"
	"os"
	"slices"
	"strings"

	"cube/api"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// loopbackIndex is the index of lo in every network namespace.
const loopbackIndex = 1

// AddRoutes makes the DNS address local, so that sockets can be bound to it. It does nothing if the routes exist.
//
// The services are routed to lo. That way, a host without a default route can reach them, and no
// packets leave the machine while the nftables table is missing.
func (b *Block) AddRoutes() error {
	if err := rtnetlink(unix.RTM_NEWROUTE, netlink.Create|netlink.Excl, b.routes(), unix.EEXIST); err != nil {
		return fmt.Errorf("failed to add the routes for %s: %w", b.Prefix(), err)
	}
	return nil
}

// AddIPv6Address is the IPv6 counterpart of AddRoutes.
func (b *Block) AddIPv6Address() error {
	return rtnetlink(unix.RTM_NEWADDR, netlink.Create|netlink.Excl, [][]byte{b.address6()}, unix.EEXIST)
}

func (b *Block) deleteRoutes() error {
	// The range of an abandoned block is unknown, so try each one that the block could be in.
	var routes, addresses [][]byte
	for bits := 8; bits <= 16; bits++ {
		guess := NewBlock(b.Prefix(), api.Network{Range: netip.PrefixFrom(b.first, bits).Masked()})
		routes = append(routes, guess.routes()...)
		addresses = append(addresses, guess.address6())
	}
	err := errors.Join(rtnetlink(unix.RTM_DELROUTE, 0, routes, unix.ESRCH),
		rtnetlink(unix.RTM_DELADDR, 0, addresses, unix.EADDRNOTAVAIL, unix.EOPNOTSUPP, unix.ENXIO))
	if err != nil {
		return fmt.Errorf("failed to delete the routes for %s: %w", b.Prefix(), err)
	}
	return nil
}

// routes returns the block's routes. The local route serves while the bridge doesn't exist.
func (b *Block) routes() [][]byte {
	route := func(to netip.Prefix, table, scope, kind byte) []byte {
		rtmsg := [unix.SizeofRtMsg]byte{unix.AF_INET, byte(to.Bits()), 4: table, unix.RTPROT_STATIC, scope, kind}
		return encode(rtmsg[:], func(e *netlink.AttributeEncoder) {
			e.Bytes(unix.RTA_DST, to.Addr().AsSlice())
			e.Bytes(unix.RTA_PREFSRC, b.DNS().AsSlice())
			e.Uint32(unix.RTA_OIF, loopbackIndex)
			e.Uint32(unix.RTA_PRIORITY, uint32(1+b.index())) // blocks can share a route
		})
	}
	return [][]byte{
		route(netip.PrefixFrom(b.DNS(), 32), unix.RT_TABLE_LOCAL, unix.RT_SCOPE_HOST, unix.RTN_LOCAL),
		route(b.network.Services(), unix.RT_TABLE_MAIN, unix.RT_SCOPE_LINK, unix.RTN_UNICAST),
	}
}

// address6 returns the netlink message for the IPv6 address on lo. The address is needed because a local route isn't
// enough to bind an IPv6 socket.
func (b *Block) address6() []byte {
	length := IPv6Prefix(b.network.Prefix()).Bits()
	ifaddrmsg := []byte{unix.AF_INET6, byte(length), unix.IFA_F_NODAD, unix.RT_SCOPE_HOST}
	return encode(binary.NativeEndian.AppendUint32(ifaddrmsg, loopbackIndex), func(e *netlink.AttributeEncoder) {
		e.Bytes(unix.IFA_LOCAL, IPv6(b.DNS()).AsSlice())
	})
}

// rtnetlink sends each message body as a separate netlink request.
func rtnetlink(kind netlink.HeaderType, flags netlink.HeaderFlags, bodies [][]byte, ignore ...error) error {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	header := netlink.Header{Type: kind, Flags: netlink.Request | netlink.Acknowledge | flags}
	for _, body := range bodies {
		_, err := conn.Execute(netlink.Message{Header: header, Data: body})
		if err != nil && !slices.ContainsFunc(ignore, func(e error) bool { return errors.Is(err, e) }) {
			return err
		}
	}
	return nil
}

// encode appends netlink attributes to header.
func encode(header []byte, attributes func(*netlink.AttributeEncoder)) []byte {
	e := netlink.NewAttributeEncoder()
	attributes(e)
	encoded, _ := e.Encode() // This only fails for attributes over 64 KiB.
	return append(header, encoded...)
}

// CheckUnused returns an error if the machine reaches another network within the range. A wider route through a gateway
// doesn't count, since it says nothing about the addresses in use.
func CheckUnused(within netip.Prefix) error {
	table, err := os.ReadFile("/proc/thread-self/net/route")
	for line := range strings.Lines(string(table)) {
		var device, skipped string
		var destination, gateway, mask uint32
		_, err := fmt.Sscanf(line, "%s %x %x %s %s %s %s %x", &device, &destination, &gateway, &skipped, &skipped,
			&skipped, &skipped, &mask)
		if err != nil || device == "lo" || device == "*" || strings.HasPrefix(device, interfacePrefix) {
			continue
		}
		to := netip.PrefixFrom(netip.AddrFrom4([4]byte(native(destination))), bits.OnesCount32(mask))
		if to.Overlaps(within) && (to.Bits() >= within.Bits() || gateway == 0 && to.Bits() >= 8) {
			return fmt.Errorf("the cluster's range %s overlaps the route to %s on %s. Choose another with "+
				"'cube operator network set -range'", within, to, device)
		}
	}
	return err
}
