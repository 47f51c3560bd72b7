package vip

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// FilterBridge makes the traffic between the block's containers pass through the rules, even on a machine that has
// turned that off for its other bridges, as hosts of virtual machines do. It does nothing while there is no bridge.
func (b *Block) FilterBridge() error {
	found, err := b.bridgeRequest(unix.RTM_GETLINK).Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	if slices.ContainsFunc(found, isUnfiltered) { // Each write wakes all programs that watch the machine's links.
		info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
		info.AddRtAttr(unix.IFLA_INFO_KIND, nl.ZeroTerminated("bridge"))
		options := info.AddRtAttr(unix.IFLA_INFO_DATA, nil)
		options.AddRtAttr(unix.IFLA_BR_NF_CALL_IPTABLES, []byte{1})
		options.AddRtAttr(unix.IFLA_BR_NF_CALL_IP6TABLES, []byte{1})
		request := b.bridgeRequest(unix.RTM_NEWLINK)
		request.AddData(info)
		_, err = request.Execute(unix.NETLINK_ROUTE, 0)
	}
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("failed to turn on filtering for %s: %w", b.Bridge(), err)
	}
	return nil
}

// bridgeRequest uses the library's lower level, because netlink.Bridge lacks these options.
func (b *Block) bridgeRequest(kind int) *nl.NetlinkRequest {
	request := nl.NewNetlinkRequest(kind, unix.NLM_F_ACK)
	request.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	request.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(b.Bridge())))
	return request
}

func isUnfiltered(link []byte) bool {
	info := attribute(link[min(unix.SizeofIfInfomsg, len(link)):], unix.IFLA_LINKINFO)
	return slices.Equal(attribute(attribute(info, unix.IFLA_INFO_DATA), unix.IFLA_BR_NF_CALL_IPTABLES), []byte{0})
}
