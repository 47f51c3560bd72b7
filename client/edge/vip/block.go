// Package vip gives each service name a stable virtual IP address, and makes the kernel deliver the traffic for these
// addresses to the edge process. The addresses are only valid on this machine. The package needs CAP_NET_ADMIN.
package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
)

const (
	// DefaultRange is reserved for benchmarks (RFC 2544), so neither the Internet nor a typical LAN uses it.
	DefaultRange = "198.18.0.0/15"

	// A block has room for twice as many names as a node can subscribe to. The default range has 64 blocks.
	blockBits = 21
	blockSize = 1 << (32 - blockBits)
)

// Block is the part of the service range that belongs to one client.
type Block struct {
	first netip.Addr
	dir   string
}

// NewBlock returns a Block for a prefix that another process has already claimed. Its address file is kept in dir.
func NewBlock(prefix netip.Prefix, dir string) *Block { return &Block{first: prefix.Addr(), dir: dir} }

// Prefix returns the block's IPv4 addresses.
func (b *Block) Prefix() netip.Prefix { return netip.PrefixFrom(b.first, blockBits) }

// DNS returns the address of the client's DNS server. The edge's other internal sockets are bound to it as well.
func (b *Block) DNS() netip.Addr { return b.first.Next() }

// Contains reports whether addr is one of the block's IPv4 or IPv6 addresses.
func (b *Block) Contains(addr netip.Addr) bool { return b.Prefix().Contains(IPv4(addr)) }

// Uninstall removes the block's rules and routes from the kernel. The block stays reserved.
func (b *Block) Uninstall() error { return errors.Join(b.deleteRoutes(), b.deleteTable()) }

// CheckRange validates a service range. Callers should prefix the error with the name of the setting.
func CheckRange(r netip.Prefix) error {
	if !r.Addr().Is4() || !r.Masked().Addr().IsGlobalUnicast() || r.Bits() < 8 || r.Bits() > blockBits {
		return fmt.Errorf("must be an IPv4 network between /8 and /%d, such as %s", blockBits, DefaultRange)
	}
	return nil
}

func number(addr netip.Addr) uint32 { return binary.BigEndian.Uint32(addr.AsSlice()) }

func add(addr netip.Addr, n int) netip.Addr {
	var sum [4]byte
	binary.BigEndian.PutUint32(sum[:], number(addr)+uint32(n))
	return netip.AddrFrom4(sum)
}
