package vip

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// FilterBridge sends the traffic between the block's containers through the firewall rules. VM hosts often disable
// bridge filtering, so it is enabled for this bridge only. FilterBridge does nothing while there is no bridge.
func (b *Block) FilterBridge() error {
	found, err := b.bridgeRequest(unix.RTM_GETLINK).Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	// Write only if needed, because each write wakes every program that watches the machine's links.
	if err == nil && slices.ContainsFunc(found, isUnfiltered) {
		err = b.enableFiltering()
	}
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("failed to turn on filtering for %s: %w", b.Bridge(), err)
	}
	return nil
}

func (b *Block) enableFiltering() error {
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(unix.IFLA_INFO_KIND, nl.ZeroTerminated("bridge"))
	options := info.AddRtAttr(unix.IFLA_INFO_DATA, nil)
	options.AddRtAttr(unix.IFLA_BR_NF_CALL_IPTABLES, []byte{1})
	options.AddRtAttr(unix.IFLA_BR_NF_CALL_IP6TABLES, []byte{1})
	request := b.bridgeRequest(unix.RTM_NEWLINK)
	request.AddData(info)
	_, err := request.Execute(unix.NETLINK_ROUTE, 0)
	return err
}

// bridgeRequest uses the library's lower level, because netlink.Bridge lacks these options.
func (b *Block) bridgeRequest(kind int) *nl.NetlinkRequest {
	request := nl.NewNetlinkRequest(kind, unix.NLM_F_ACK)
	request.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	request.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(b.Bridge())))
	return request
}

func isUnfiltered(link []byte) bool {
	if len(link) < unix.SizeofIfInfomsg {
		return false
	}
	info := attribute(link[unix.SizeofIfInfomsg:], unix.IFLA_LINKINFO)
	options := attribute(info, unix.IFLA_INFO_DATA)
	callIptables := attribute(options, unix.IFLA_BR_NF_CALL_IPTABLES)
	return slices.Equal(callIptables, []byte{0})
}
