// Package vip programs the kernel for one client's part of the private network. It leads the traffic for the services'
// virtual IP addresses to the edge process, and closes all other ways to an instance. The package needs CAP_NET_ADMIN.
package vip

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/google/nftables"

	"cube/api"
)

const (
	// A Linux bridge has at most 1,023 ports, so a larger block would be of no use. The default range has 32 blocks.
	bridgeBits = 22
	// maxBlocks keeps all blocks within the first /16 of their range; see Block.index.
	maxBlocks = 64

	interfacePrefix = "cube"
	ownInterfaces   = interfacePrefix + "*" // the bridges and tunnels of all clients on the machine
	tunnels         = interfacePrefix + "-wg*"
)

// Block is the subnet of one client's bridge.
type Block struct {
	first   netip.Addr
	network api.Network
	// updates stays open for SetMembers. Closing it would wait for the kernel to clean up, and delay every start.
	updates *nftables.Conn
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

// index returns the block's position in its range. It is unique on the machine, even among different ranges.
func (b *Block) index() int { return int(b.first.As4()[2] >> (24 - bridgeBits)) }

// Contains reports whether addr is one of the block's IPv4 or IPv6 addresses.
func (b *Block) Contains(addr netip.Addr) bool { return b.Prefix().Contains(IPv4(addr)) }

// Uninstall removes the block's rules and routes from the kernel. The block stays reserved.
func (b *Block) Uninstall() error { return errors.Join(b.deleteRoutes(), b.deleteTable()) }
