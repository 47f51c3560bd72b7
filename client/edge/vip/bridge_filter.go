package vip

import (
	"errors"
	"fmt"
	"slices"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// FilterBridge makes the traffic between the block's containers pass through the rules, even on a machine that has
// turned that off for its other bridges, as hosts of virtual machines do. It does nothing while there is no bridge.
func (b *Block) FilterBridge() error {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	link := encode(make([]byte, unix.SizeofIfInfomsg), func(e *netlink.AttributeEncoder) {
		e.String(unix.IFLA_IFNAME, b.Bridge())
	})
	found, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.RTM_GETLINK, Flags: netlink.Request}, Data: link})
	if slices.ContainsFunc(found, isUnfiltered) { // Each write wakes all programs that watch the machine's links.
		_, err = conn.Execute(netlink.Message{
			Header: netlink.Header{Type: unix.RTM_NEWLINK, Flags: netlink.Request | netlink.Acknowledge},
			Data:   encode(link, enableFilter)})
	}
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("failed to turn on filtering for %s: %w", b.Bridge(), err)
	}
	return nil
}

func isUnfiltered(link netlink.Message) bool {
	info := attribute(link.Data[min(unix.SizeofIfInfomsg, len(link.Data)):], unix.IFLA_LINKINFO)
	return slices.Equal(attribute(attribute(info, unix.IFLA_INFO_DATA), unix.IFLA_BR_NF_CALL_IPTABLES), []byte{0})
}

func enableFilter(link *netlink.AttributeEncoder) {
	link.Bytes(unix.IFLA_LINKINFO, encode(nil, func(info *netlink.AttributeEncoder) {
		info.String(unix.IFLA_INFO_KIND, "bridge")
		info.Bytes(unix.IFLA_INFO_DATA, encode(nil, func(options *netlink.AttributeEncoder) {
			options.Uint8(unix.IFLA_BR_NF_CALL_IPTABLES, 1)
			options.Uint8(unix.IFLA_BR_NF_CALL_IP6TABLES, 1)
		}))
	}))
}
