// Package vip gives each service name a stable virtual IP address, and makes the kernel deliver the traffic for these
// addresses to the edge process. The addresses are only valid on this machine. The package needs CAP_NET_ADMIN.
package vip

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"cube/internal/atomicfile"
)

const (
	// DefaultRange is reserved for benchmarks (RFC 2544), so neither the Internet nor a typical LAN uses it.
	DefaultRange = "198.18.0.0/15"
	// defaultRegistry is outside of all data directories, because the clients on a machine share it.
	defaultRegistry = "/var/lib/cube-addresses"

	// A block has room for twice as many names as a node can subscribe to. The default range has 64 blocks.
	blockBits = 21
	blockSize = 1 << (32 - blockBits)
)

// Config identifies a client.
type Config struct {
	// Dir is an existing directory in the client's data directory. Once Dir is deleted, other clients may claim the
	// block.
	Dir   string
	Range netip.Prefix
	// Registry is the directory that records which client owns which block. Only tests need to set it.
	Registry string
}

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
func (b *Block) Contains(addr netip.Addr) bool { return b.Prefix().Contains(toIPv4(addr)) }

// Uninstall removes the block's rules and routes from the kernel. The block stays reserved.
func (b *Block) Uninstall() error { return errors.Join(b.deleteRoutes(), b.deleteTable()) }

// CheckRange validates a service range. Callers should prefix the error with the name of the setting.
func CheckRange(r netip.Prefix) error {
	if !r.Addr().Is4() || !r.Masked().Addr().IsGlobalUnicast() || r.Bits() < 8 || r.Bits() > blockBits {
		return fmt.Errorf("must be an IPv4 network between /8 and /%d, such as %s", blockBits, DefaultRange)
	}
	return nil
}

// Claim returns the client's block. If the client has no block in the range, Claim reserves a new block. It also cleans
// up after clients whose directory no longer exists. Any number of processes may call it concurrently.
func Claim(c Config) (*Block, error) {
	if err := CheckRange(c.Range); err != nil {
		return nil, fmt.Errorf("service range %w", err)
	}
	r, err := openRegistry(c)
	if err != nil {
		return nil, err
	}
	defer r.close()
	err = r.free(func(first netip.Addr, owner string) bool {
		_, err := os.Stat(owner)
		return errors.Is(err, fs.ErrNotExist) || owner == r.caller && !c.Range.Contains(first)
	})
	if err != nil {
		return nil, err
	}
	for first, owner := range r.owners {
		if owner == r.caller {
			return &Block{first: first, dir: r.caller}, nil
		}
	}
	return r.reserve(c.Range)
}

// Release removes the client's rules and routes, and releases its block. The client's edge process must have stopped.
func Release(c Config) error {
	r, err := openRegistry(c)
	if err != nil {
		return err
	}
	defer r.close()
	return r.free(func(_ netip.Addr, owner string) bool { return owner == r.caller })
}

// registry is a locked directory with one symlink per block, which points to the owner's directory.
type registry struct {
	dir    *os.File
	caller string
	owners map[netip.Addr]string // keyed by the block's first address
}

func openRegistry(c Config) (*registry, error) {
	caller, err := filepath.Abs(c.Dir)
	if err != nil {
		return nil, err
	}
	path := cmp.Or(c.Registry, defaultRegistry)
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	r := &registry{dir: dir, caller: caller, owners: map[netip.Addr]string{}}
	if err := r.lockAndRead(); err != nil {
		r.close()
		return nil, fmt.Errorf("failed to read %s: %w", path, err)
	}
	return r, nil
}

func (r *registry) lockAndRead() error {
	if err := unix.Flock(int(r.dir.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	names, err := r.dir.Readdirnames(0)
	for _, name := range names {
		if first, err := netip.ParseAddr(name); err == nil {
			if r.owners[first], err = os.Readlink(r.link(first)); err != nil {
				return err
			}
		}
	}
	return err
}

func (r *registry) close() { _ = r.dir.Close() }

func (r *registry) link(first netip.Addr) string { return filepath.Join(r.dir.Name(), first.String()) }

// free deletes the matching entries, then removes the nftables tables and routes of all unowned blocks.
func (r *registry) free(match func(first netip.Addr, owner string) bool) error {
	installed, err := installedBlocks()
	if err != nil {
		return err
	}
	// A block whose table was flushed still has its routes.
	for _, first := range slices.AppendSeq(installed, maps.Keys(r.owners)) {
		if owner, ok := r.owners[first]; ok && !match(first, owner) {
			continue
		}
		b := &Block{first: first}
		if err := errors.Join(b.Uninstall(), os.RemoveAll(r.link(first))); err != nil {
			return err
		}
		delete(r.owners, first)
	}
	return nil
}

// reserve reserves a block for the client. It prefers the client's previous block, because existing containers still
// use that block's DNS address. This matters if the data directory was moved, or wasn't mounted while another client
// started.
func (r *registry) reserve(within netip.Prefix) (*Block, error) {
	memo := filepath.Join(r.caller, "address-block")
	text, _ := os.ReadFile(memo)
	previous, _ := netip.ParseAddr(string(text))
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	networks := prefixes(addrs)
	var chosen *Block
	for first := within.Masked().Addr(); within.Contains(first); first = add(first, blockSize) {
		b := &Block{first: first, dir: r.caller}
		free := r.owners[first] == "" && !slices.ContainsFunc(networks, b.Prefix().Overlaps)
		if free && (chosen == nil || first == previous) {
			chosen = b
		}
	}
	if chosen == nil {
		return nil, fmt.Errorf("service range %s is already in use by local networks or other clients (see %s): "+
			"set service_range to another network", within, r.dir.Name())
	}
	if err := atomicfile.Write(memo, []byte(chosen.first.String())); err != nil {
		return nil, err
	}
	if err := errors.Join(os.Symlink(r.caller, r.link(chosen.first)), r.dir.Sync()); err != nil {
		return nil, err
	}
	return chosen, nil
}

func prefixes(addrs []net.Addr) (list []netip.Prefix) {
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			list = append(list, p)
		}
	}
	return list
}

func number(addr netip.Addr) uint32 { return binary.BigEndian.Uint32(addr.AsSlice()) }

func add(addr netip.Addr, n int) netip.Addr {
	var sum [4]byte
	binary.BigEndian.PutUint32(sum[:], number(addr)+uint32(n))
	return netip.AddrFrom4(sum)
}
