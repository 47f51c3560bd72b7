// Package vip programs the kernel for one client's part of the private network. It leads the traffic for the services'
// virtual IP addresses to the edge process, and closes all other ways to an instance. The package needs CAP_NET_ADMIN.
package vip

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"

	"cube/api"
	"cube/client/driver"
)

const (
	// A Linux bridge has at most 1,023 ports, so a larger block would be of no use. The default range has 32 blocks.
	bridgeBits = 22
	// maxBlocks keeps all blocks within the first /16 of their range; see Block.index.
	maxBlocks = 64

	interfacePrefix = "cube"
	ownInterfaces   = interfacePrefix + "*" // of all clients on the machine
	linkPrefix      = interfacePrefix + "v" // the veth pairs of sandboxes
	tunnels         = interfacePrefix + "-wg*"
)

// Block is the subnet of one client's containers and sandboxes. Calls that touch its rules must not overlap.
type Block struct {
	first   netip.Addr
	network api.Network
	// updates stays open for SetMembers. Closing it would wait for the kernel to clean up, and delay every start.
	updates *nftables.Conn
	// protected is the copy of the table that updates owns, or nil; see protect.
	protected *nftables.Table
	closed    bool
	createdAt time.Time
	size      int // of the table's rules, in bytes
	members   []driver.Member
	verified  string // the generation and the stamp with which Installed last succeeded
}

// NewBlock returns a Block for a prefix that another process has already claimed.
func NewBlock(prefix netip.Prefix, network api.Network) *Block {
	return &Block{first: prefix.Addr(), network: network}
}

// Prefix returns the block's IPv4 addresses.
func (b *Block) Prefix() netip.Prefix { return netip.PrefixFrom(b.first, bridgeBits) }

// Network returns the network that the block is a part of.
func (b *Block) Network() api.Network { return b.network }

// DNS returns the bridge's gateway, which is also the client's DNS server. The edge's other internal sockets are bound
// to it as well.
func (b *Block) DNS() netip.Addr { return b.first.Next() }

// Bridge returns the name of the containers' interface.
func (b *Block) Bridge() string { return fmt.Sprint(interfacePrefix, b.index()) }

// Link returns the name of the interface that leads to the sandbox with the given address.
func (b *Block) Link(address netip.Addr) string {
	return fmt.Sprintf("%s%d-%x", linkPrefix, b.index(), address.AsSlice()[2:])
}

func (b *Block) links() string { return fmt.Sprintf("%s%d-*", linkPrefix, b.index()) }

// ownTraffic returns the rules that match what the block's containers and sandboxes send.
func (b *Block) ownTraffic() []rule {
	return []rule{rule{}.inInterface(b.Bridge()), rule{}.inInterface(b.links()), rule{}.inInterface(b.jobBridges())}
}

// foreign matches the packets that ownTraffic doesn't.
func (b *Block) foreign() rule {
	return rule{}.inInterface(b.Bridge()).negated().inInterface(b.links()).negated().
		inInterface(b.jobBridges()).negated()
}

// index returns the block's position in its range. It is unique on the machine, even among different ranges.
func (b *Block) index() int { return int(b.first.As4()[2] >> (24 - bridgeBits)) }

// Contains reports whether addr is one of the block's IPv4 or IPv6 addresses.
func (b *Block) Contains(addr netip.Addr) bool { return b.Prefix().Contains(IPv4(addr)) }

// Uninstall removes the block's rules and routes from the kernel. The block stays reserved.
func (b *Block) Uninstall() error {
	b.Close()
	return errors.Join(endForwarding(), endIPv6Forwarding(), b.deleteRoutes(), b.deleteTable())
}
