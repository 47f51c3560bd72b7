package vip

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/api/wording"
	"cube/internal/lib/atomicfile"
)

// defaultRegistry is outside of all data directories, because the clients on a machine share it.
const defaultRegistry = "/var/lib/cube-addresses"

// Config identifies a client.
type Config struct {
	// Dir is an existing directory in the client's data directory. Once Dir is deleted, other clients may claim the
	// block.
	Dir     string
	Network api.Network
	// Registry is the directory that records which client owns which block. Only tests need to set it.
	Registry string
}

// Claim returns the client's block. If the client has no block in the range, Claim reserves a new block. It also cleans
// up after clients whose directory no longer exists. Any number of processes may call it concurrently.
func Claim(c Config) (*Block, error) {
	r, err := openRegistry(c)
	if err != nil {
		return nil, err
	}
	defer r.close()
	err = r.free(func(first netip.Addr, owner string) bool {
		_, err := os.Stat(owner)
		outOfRange := owner == r.caller && !c.Network.Containers().Contains(first)
		return errors.Is(err, fs.ErrNotExist) || outOfRange
	})
	if err != nil {
		return nil, err
	}
	for first, owner := range r.owners {
		if owner == r.caller {
			return &Block{first: first, network: c.Network}, nil
		}
	}
	return r.reserve(c.Network)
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
		if first, err := netip.ParseAddr(name); err == nil && first.Is4() {
			r.owners[first], err = os.Readlink(r.link(first))
			if err != nil {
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
	// Include registered blocks too, since a block's routes remain even if its nftables table was flushed.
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
func (r *registry) reserve(network api.Network) (*Block, error) {
	memo := filepath.Join(r.caller, "address-block")
	text, _ := os.ReadFile(memo)
	previous, _ := netip.ParseAddr(string(text))
	if problem := Overlap(network.Prefix()); problem != "" {
		return nil, errors.New(wording.Reason(problem))
	}
	var taken [maxBlocks]bool
	for first := range r.owners {
		taken[(&Block{first: first}).index()] = true
	}
	var chosen *Block
	for i := range uint32(maxBlocks) {
		first := api.AddressAt(network.Containers(), i<<(32-bridgeBits))
		if taken[i] || !network.Containers().Contains(first) {
			continue
		}
		if chosen == nil || first == previous {
			chosen = &Block{first: first, network: network}
		}
	}
	if chosen == nil {
		return nil, fmt.Errorf("range %s has no room for another client on this machine. Run 'cube uninstall' with the -data-dir of one that you no longer need (see %s)", network.Prefix(), r.dir.Name())
	}
	// The memo is only a preference, so a full disk must not keep containers from starting.
	if err := atomicfile.Write(memo, []byte(chosen.first.String())); err != nil && !errors.Is(err, unix.ENOSPC) {
		return nil, err
	}
	if err := errors.Join(os.Symlink(r.caller, r.link(chosen.first)), r.dir.Sync()); err != nil {
		return nil, err
	}
	return chosen, nil
}
