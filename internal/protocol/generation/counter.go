// Package generation tells a machine from a copy of its disk, which has the same keys.
//
// Each member increments a number on its disk, and reports the number and its address to the servers. It writes the
// number before it reports it. Its disk is therefore never behind the servers, not even after a power cut. A snapshot
// of the disk keeps the number that it was made with. So a machine at another address with a lower number is a copy.
// See DESIGN.md in package identity.
package generation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"time"

	"cube/internal/lib/atomicfile"
	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
)

const (
	// Interval is how long a generation lasts in a small cluster. A copy that was made within the current generation
	// can only be detected while the original runs.
	Interval = 5 * time.Second

	counterFile = "generation.json"
	// takeOverFile is empty, so that an agent can read it whichever user has made it.
	takeOverFile = "take-over"
	newerFile    = "newer-backups.json"
	// UnconfirmedFile exists while an agent waits for a server to confirm its new address.
	UnconfirmedFile = "unconfirmed"

	// moveStep is added when a machine changes its address, so that it is ahead of any old disk that it has left
	// behind. It is 2 because that disk can hold one generation that no server knows.
	moveStep = 2
	// takeOverStep is added when a copy takes over. The original would need centuries to catch up.
	takeOverStep = 1 << 32
)

// Record says where a member runs, and how far it has counted.
type Record struct {
	Address    netip.Addr
	Generation uint64
}

// Machine is where a member's disk is in use.
type Machine struct {
	Address netip.Addr
	// Hardware is the firmware's ID of the machine, which no snapshot of a disk carries along. It is "" if unknown.
	Hardware string
}

// KeyOf returns the name under which a member is recorded. A TLS handshake proves it, so servers need no state for it.
func KeyOf(p identity.Peer) string { return identity.ServerID(p.PublicKey) }

// Saved is what a member keeps in its directory.
type Saved struct {
	Key string
	Record
	DiskTime time.Time `json:",omitzero"`  // when the generation began; a snapshot of the disk is about as old
	Hardware string    `json:",omitempty"` // see Machine
	Original *Record   `json:",omitempty"` // set on a copy, until a person decides
}

// Load reads a directory's file. A missing or damaged one is empty, and the servers' next answer repairs it.
func Load(dir string) (s Saved) {
	data, _ := os.ReadFile(filepath.Join(dir, counterFile))
	if err := json.Unmarshal(data, &s); err != nil {
		return Saved{}
	}
	return s
}

// LoadNewer returns what a server has last told the copy in a directory, or nil if none has answered.
func LoadNewer(dir string) (newer *NewerBackups) {
	data, _ := os.ReadFile(filepath.Join(dir, newerFile))
	if json.Unmarshal(data, &newer) != nil {
		return nil
	}
	return newer
}

// RequestTakeOver leaves a person's decision for the agent that uses the directory. See Counter.TakeOver.
func RequestTakeOver(dir string) error {
	return atomicfile.Write(filepath.Join(dir, takeOverFile), nil)
}

// Counter is one member's generation. Claim and Note are safe for concurrent use, and never wait for the disk. All
// other methods belong to one goroutine.
type Counter struct {
	// Due is notified when the counter should be written at once: after a refusal, and after the first answer that
	// records the member. The second write makes the disk newer than any snapshot from before the restart.
	Due signal.Broadcast

	dir     string
	machine Machine
	noSync  bool

	mu        sync.Mutex
	saved     Saved
	heard     bool // a server has recorded the saved generation
	everHeard bool
	floor     uint64        // the highest generation that a server has for this address
	original  *Record       // from a server's refusal
	newer     *NewerBackups // likewise, until it is saved
}

// Open returns the counter of the member with that key, which now runs on the given machine. It writes nothing.
// With noSync, no write waits for the disk, which is only safe in tests.
func Open(dir, key string, m Machine, noSync bool) *Counter {
	saved := Load(dir)
	if saved.Key != key {
		saved = Saved{Key: key}
	}
	c := &Counter{dir: dir, machine: m, noSync: noSync, saved: saved, original: saved.Original}
	if c.original != nil && c.original.Address == m.Address {
		// This machine is the original after all. Its usual address only came up late.
		c.original = nil
	}
	return c
}

// Claim returns what the member tells the servers.
func (c *Counter) Claim() Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Record{Address: c.machine.Address, Generation: c.saved.Generation}
}

// Query returns the question whether the member is a copy.
func (c *Counter) Query(waiting bool) Query {
	claim := c.Claim()
	c.mu.Lock()
	defer c.mu.Unlock()
	return Query{Claim: claim, DiskTime: c.saved.DiskTime, Waiting: waiting}
}

// Note records a server's answer to a claim. The next Save or Advance writes the result to disk.
func (c *Counter) Note(a Answer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch a.Status {
	case Copy:
		c.original = &a.Known
		c.newer = cmp.Or(a.Newer, c.newer)
		c.Due.Notify()
	case Recorded:
		if !c.everHeard {
			c.Due.Notify()
		}
		c.everHeard = true
		c.heard = true
		c.floor = max(c.floor, a.Known.Generation)
	}
}

// Original returns the machine of which this one is a copy, or nil.
func (c *Counter) Original() *Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.original
}

// Former returns the address at which the directory was last used. It is zero if that is the current one, or unknown.
func (c *Counter) Former() netip.Addr {
	if c.saved.Address == c.machine.Address {
		return netip.Addr{}
	}
	return c.saved.Address
}

// OnOtherHardware reports whether the directory is known to come from another physical or virtual machine.
func (c *Counter) OnOtherHardware() bool {
	known := c.saved.Hardware != "" && c.machine.Hardware != ""
	return known && c.saved.Hardware != c.machine.Hardware
}

// Save writes the address and the servers' refusal, unless the disk already has them.
func (c *Counter) Save() error {
	if err := c.saveNewer(); err != nil {
		return err
	}
	original := c.Original()
	if c.saved.Address == c.machine.Address && sameMachine(c.saved.Original, original) {
		return nil
	}
	if c.saved.Original == nil {
		_ = os.Remove(filepath.Join(c.dir, takeOverFile)) // If there is one, it was about an earlier identity.
	}
	return c.write(c.saved.Generation, original)
}

func (c *Counter) saveNewer() error {
	c.mu.Lock()
	newer := c.newer
	c.newer = nil
	c.mu.Unlock()
	if newer == nil {
		return nil
	}
	return writeJSON(filepath.Join(c.dir, newerFile), newer, c.noSync)
}

func sameMachine(a, b *Record) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Address == b.Address
}

// Advance starts the next generation, but only if a server has recorded the current one. A disconnected machine
// therefore can't overtake a connected one.
func (c *Counter) Advance() error {
	c.mu.Lock()
	heard, next := c.heard, max(c.saved.Generation, c.floor)+1
	c.heard = false
	c.mu.Unlock()
	if original := c.Original(); heard && original == nil {
		return c.write(next, nil)
	}
	return c.Save()
}

// Move records that the servers have no objection to the new address.
func (c *Counter) Move() error { return c.write(c.saved.Generation+moveStep, nil) }

// AwaitConfirmation allows RequestTakeOver although the machine is not known to be a copy, until done is called.
func (c *Counter) AwaitConfirmation() (done func()) {
	file := filepath.Join(c.dir, UnconfirmedFile)
	_ = os.Remove(filepath.Join(c.dir, takeOverFile)) // If there is one, it was about something else.
	_ = os.WriteFile(file, nil, 0o600)                // Without it, the machine can only wait.
	return func() { _ = os.Remove(file) }
}

// TakeOverRequested reports whether RequestTakeOver was called for the directory.
func (c *Counter) TakeOverRequested() bool {
	_, err := os.Stat(filepath.Join(c.dir, takeOverFile))
	return err == nil
}

// TakeOver makes this machine newer than its original, which the servers will then take for the copy.
func (c *Counter) TakeOver() error {
	generation := c.saved.Generation
	if original := c.Original(); original != nil {
		generation = max(generation, original.Generation)
	}
	if err := c.write(generation+takeOverStep, nil); err != nil {
		return err
	}
	c.mu.Lock()
	c.original = nil
	c.mu.Unlock()
	_ = os.Remove(filepath.Join(c.dir, newerFile)) // There may be none.
	if err := os.Remove(filepath.Join(c.dir, takeOverFile)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// write saves a generation. Claim only returns it once it is on disk.
func (c *Counter) write(generation uint64, original *Record) error {
	next := Saved{Key: c.saved.Key, Record: Record{Address: c.machine.Address, Generation: generation},
		DiskTime: c.saved.DiskTime, Hardware: c.machine.Hardware, Original: original}
	if generation != c.saved.Generation {
		next.DiskTime = time.Now().UTC()
	}
	path := filepath.Join(c.dir, counterFile)
	// If the disk is full, overwrite the file in place. If the count stopped, a snapshot of the disk would look as new
	// as the machine.
	if err := writeJSON(path, next, c.noSync); err != nil {
		if overwriteErr := overwriteJSON(path, next); overwriteErr != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.saved = next
	return nil
}

func writeJSON(path string, v any, noSync bool) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if !noSync {
		return atomicfile.Write(path, data)
	}
	return atomicfile.Replace(path, filepath.Dir(path), func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// overwriteJSON writes a file in place, so it needs no free space. It writes a single sector, which a disk writes
// either completely or not at all.
func overwriteJSON(path string, v any) error {
	const sector = 512
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%-*s", sector, data)
	return errors.Join(err, f.Sync(), f.Close())
}
