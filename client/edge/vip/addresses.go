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

	"cube/api"
	"cube/internal/lib/background"
)

const (
	reserved = 2 // the block's first address and the DNS server
	capacity = blockSize - reserved
	// The sector size is a multiple of recordSize, so a power failure can't leave a partial record.
	recordSize = 256
	timeSize   = 8
	// touchInterval limits how often an address's last-used time is updated.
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

// Addresses allocates IP addresses from a block to service names. When the block is full, the namespace with the most
// names loses the address of its least recently used one.
//
// Addresses is safe for concurrent use, even by several processes, as happens during an upgrade. To support this, each
// lookup reads a file in shared memory, which takes about a microsecond. A copy on disk lets the addresses survive a
// crash. No lookup depends on that copy.
type Addresses struct {
	*Block
	file  *os.File // in memory
	saved *os.File // on disk
	saver *background.Task
	hints sync.Map   // maps each name to its last known index
	mu    sync.Mutex // see lock
}

// NewMemory returns an empty file in memory, for processes that share their Addresses.
func NewMemory() (*os.File, error) {
	fd, err := unix.MemfdCreate("addresses", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("failed to allocate memory for service addresses: %w", err)
	}
	return os.NewFile(uintptr(fd), "addresses"), nil
}

// OpenAddresses opens the block's addresses. The memory comes from NewMemory, or is nil if no other process needs it.
// If it is empty, it is filled from the disk. The caller must close the result.
func (b *Block) OpenAddresses(memory *os.File) (_ *Addresses, err error) {
	a := &Addresses{Block: b}
	a.saver = background.NewTask(a.save)
	if memory == nil {
		a.file, err = NewMemory()
	} else { // An inherited descriptor would share its lock with the other process.
		a.file, err = os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", memory.Fd()), os.O_RDWR, 0)
	}
	if err == nil {
		err = a.load()
	}
	if err != nil {
		_ = a.Close()
		return nil, err
	}
	return a, nil
}

func (a *Addresses) load() (err error) {
	if a.saved, err = os.OpenFile(filepath.Join(a.dir, "addresses"), os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return err
	}
	// Preallocate the file if supported, so that new names are still saved when the disk is full.
	_ = unix.Fallocate(int(a.saved.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, capacity*recordSize)
	saved, err := readRecords(a.saved)
	if err != nil {
		return err
	}
	defer a.lock()()
	current, err := readRecords(a.file)
	if err == nil && len(current) == 0 {
		_, err = a.file.WriteAt(saved, 0)
	}
	return err
}

// save copies the addresses to the disk. If that fails, the next new name tries again.
func (a *Addresses) save() {
	defer lockFile(a.saved)() // keeps another process from writing an older copy afterward
	unlock := a.lock()
	content, err := readRecords(a.file)
	unlock()
	if err == nil {
		// Syncing would only help after a power cut, when no container is left that remembers an address.
		_, _ = a.saved.WriteAt(content, 0)
	}
}

func readRecords(f *os.File) ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(f, 0, capacity*recordSize))
}

// lock keeps other goroutines and processes from assigning addresses.
func (a *Addresses) lock() (unlock func()) {
	a.mu.Lock()
	unlockFile := lockFile(a.file)
	return func() {
		unlockFile()
		a.mu.Unlock()
	}
}

// lockFile only excludes other processes. It does nothing if the file is closed.
func lockFile(f *os.File) (unlock func()) {
	flock := func(how int) {
		if raw, err := f.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = unix.Flock(int(fd), how) })
		}
	}
	flock(unix.LOCK_EX)
	return func() { flock(unix.LOCK_UN) }
}

// Flush waits up to a second for the addresses to be saved.
func (a *Addresses) Flush() { a.saver.Flush() }

// Close closes the files.
func (a *Addresses) Close() error {
	a.Flush()
	return errors.Join(a.file.Close(), a.saved.Close())
}

// Address returns the IPv4 address of a name. Unless the disk is stalled, a new address is saved before it is returned.
func (a *Addresses) Address(name string) (netip.Addr, error) {
	if i, ok := a.hints.Load(name); ok && a.use(i.(int)) == name {
		return add(a.first, reserved+i.(int)), nil
	}
	i, err := a.assign(name)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("failed to assign an address to %s: %w", name, err)
	}
	a.saver.Run()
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
	defer a.lock()()
	content, err := readRecords(a.file)
	if err != nil {
		return 0, err
	}
	at := func(i int) *record { return (*record)(content[i*recordSize:]) }
	next := len(content) / recordSize
	for i := range next {
		if string(at(i).name()) == name {
			a.use(i)
			return i, nil
		}
	}
	if next == capacity {
		next = reusable(at)
		a.hints.Delete(string(at(next).name()))
	}
	fresh.touch()
	_, err = a.file.WriteAt(fresh[:], int64(next)*recordSize)
	return next, err
}

// reusable returns the index of the record to replace in a full block.
func reusable(at func(int) *record) (victim int) {
	namespaces := make([]string, capacity)
	counts := map[string]int{}
	for i := range namespaces {
		namespaces[i] = api.ServiceNamespace(string(at(i).name()))
		counts[namespaces[i]]++
	}
	for i, namespace := range namespaces {
		more := counts[namespace] - counts[namespaces[victim]]
		if more > 0 || more == 0 && at(i).usedAt().Before(at(victim).usedAt()) {
			victim = i
		}
	}
	return victim
}
