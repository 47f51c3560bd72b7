package vip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	reserved = 2 // the block's first address and the DNS server
	capacity = blockSize - reserved
	// The sector size is a multiple of recordSize, so a power failure can't leave a partial record.
	recordSize = 256
	timeSize   = 8
	// touchInterval limits how often an address's last-used time is written to disk.
	touchInterval = time.Minute
)

// record holds an address's last-used time in Unix nanoseconds, followed by the zero-padded service name. The record's
// position in the file determines the address.
type record [recordSize]byte

func (r *record) usedAt() time.Time { return time.Unix(0, int64(binary.BigEndian.Uint64(r[:]))) }
func (r *record) touch()            { binary.BigEndian.PutUint64(r[:], uint64(time.Now().UnixNano())) }

func (r *record) name() []byte {
	name, _, _ := bytes.Cut(r[timeSize:], []byte{0})
	return name
}

// Addresses allocates IP addresses from a block to service names. When the block is full, the address of the least
// recently used name is reassigned.
//
// Addresses is safe for concurrent use, even by several processes, as happens during an upgrade. To support this, each
// lookup reads the file, which takes about a microsecond.
type Addresses struct {
	*Block
	file     *os.File
	hints    sync.Map   // maps each name to its last known index
	assignMu sync.Mutex // needed because the file lock only excludes other processes
}

// OpenAddresses opens the block's address file, or creates it. The caller must close the result.
func (b *Block) OpenAddresses() (*Addresses, error) {
	f, err := os.OpenFile(filepath.Join(b.dir, "addresses"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	// Preallocate the file if supported, so that new names still resolve when the disk is full.
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, capacity*recordSize)
	return &Addresses{Block: b, file: f}, nil
}

// Close closes the file.
func (a *Addresses) Close() error { return a.file.Close() }

// Address returns the IPv4 address of a name. A new address is synced to disk before it is returned.
func (a *Addresses) Address(name string) (netip.Addr, error) {
	if i, ok := a.hints.Load(name); ok && a.use(i.(int)) == name {
		return add(a.first, reserved+i.(int)), nil
	}
	i, err := a.assign(name)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("failed to assign an address to %s: %w", name, err)
	}
	a.hints.Store(name, i)
	return add(a.first, reserved+i), nil
}

// Name returns the name that an IPv4 or IPv6 address is assigned to, or "" if there is none.
func (a *Addresses) Name(addr netip.Addr) string {
	if !a.Contains(addr) {
		return ""
	}
	return a.use(int(number(toIPv4(addr))-number(a.first)) - reserved)
}

// use returns the name at index i, if there is one, and records that it is still in use.
func (a *Addresses) use(i int) string {
	var r record
	if _, err := a.file.ReadAt(r[:], int64(i)*recordSize); err != nil {
		return ""
	}
	if time.Since(r.usedAt()).Abs() > touchInterval {
		r.touch()
		_, _ = a.file.WriteAt(r[:timeSize], int64(i)*recordSize) // This only affects the order of reuse.
	}
	return string(r.name())
}

func (a *Addresses) assign(name string) (int, error) {
	var fresh record
	if copy(fresh[timeSize:], name) < len(name) {
		return 0, errors.New("name is too long")
	}
	a.assignMu.Lock()
	defer a.assignMu.Unlock()
	fd := int(a.file.Fd())
	if err := unix.Flock(fd, unix.LOCK_EX); err != nil {
		return 0, err
	}
	defer func() { _ = unix.Flock(fd, unix.LOCK_UN) }()
	content, err := io.ReadAll(io.NewSectionReader(a.file, 0, capacity*recordSize))
	if err != nil {
		return 0, err
	}
	at := func(i int) *record { return (*record)(content[i*recordSize:]) }
	next, oldest := len(content)/recordSize, 0
	for i := range next {
		if string(at(i).name()) == name {
			a.use(i)
			return i, nil
		}
		if at(i).usedAt().Before(at(oldest).usedAt()) {
			oldest = i
		}
	}
	if next == capacity {
		next = oldest
		a.hints.Delete(string(at(oldest).name()))
	}
	fresh.touch()
	if _, err := a.file.WriteAt(fresh[:], int64(next)*recordSize); err != nil {
		return 0, err
	}
	return next, a.file.Sync()
}
