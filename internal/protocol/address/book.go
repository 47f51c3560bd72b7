// Package address keeps the addresses of an agent's machine.
//
// The machine's own address is on one of its interfaces, and stays for as long as the machine has it. If that address
// is private, the machine can also have an external address, at which other networks reach it. That may be on a second
// interface, or be translated by the provider. The agent learns it from the cluster's servers, and from nobody else.
// It is used in addition to the own address, so nothing has to restart, and neighbors keep using the own address.
package address

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"cube/internal/lib/atomicfile"
	"cube/internal/lib/signal"
)

const recordFile = "addresses.json"

// Record is what an agent remembers about its addresses. Unknown addresses are zero.
type Record struct {
	Own      netip.Addr
	External netip.Addr `json:",omitzero"`
	// Reached is set once another server has connected to External. Until then, External may only work for outgoing
	// connections.
	Reached bool       `json:",omitempty"`
	Source  netip.Addr `json:",omitzero"` // where servers in other networks see this machine's connections come from
	// Former is the previous external address, until the new one has been reached. Only the address of outgoing
	// connections may have changed. The machine therefore answers at both, and keeps the one that another server
	// reaches first.
	Former netip.Addr `json:",omitzero"`
}

// Load reads the record in a directory. A missing or damaged record is empty, since all of it can be learned again.
func Load(dir string) (r Record) {
	data, _ := os.ReadFile(filepath.Join(dir, recordFile))
	if err := json.Unmarshal(data, &r); err != nil {
		return Record{}
	}
	return r
}

// Save replaces the record in a directory.
func (r Record) Save(dir string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, recordFile), data)
}

// Book holds a running agent's Record. It is safe for concurrent use. The zero value never learns anything.
type Book struct {
	// Changed is notified whenever the record changes.
	Changed  signal.Broadcast
	detected bool
	learns   bool
	public   netip.Addr

	mu     sync.Mutex
	record Record
}

// Chosen returns the book for an address that the user has set. It never learns another.
func Chosen(own netip.Addr) *Book { return &Book{record: Record{Own: own}} }

// Detected returns the book for an address that the agent has picked. public is a public address on one of the
// machine's interfaces, or zero. The earlier record only counts if the machine hasn't moved.
func Detected(own, public netip.Addr, earlier Record) *Book {
	if !IsPrivate(own) {
		return &Book{detected: true, record: Record{Own: own}}
	}
	if earlier.Own != own {
		earlier = Record{Own: own}
	}
	if public.Is4() != own.Is4() {
		public = netip.Addr{}
	}
	return &Book{detected: true, learns: true, public: public, record: earlier}
}

// IsDetected reports whether the agent has picked its own address. Others may then use any address that works for them.
func (b *Book) IsDetected() bool { return b.detected }

// Learns reports whether the machine can get an external address.
func (b *Book) Learns() bool { return b.learns }

// Record returns the current addresses.
func (b *Book) Record() Record {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.record
}

// External returns the external address, or "" if there is none.
func (b *Book) External() string { return text(b.Record().External) }

// Public returns the best address for someone outside the cluster, or "" if none is better than the own address.
func (b *Book) Public() string {
	if r := b.Record(); r.Reached {
		return text(r.External)
	}
	return text(b.public)
}

// ReachedAt records that another server has connected to this one at the given address.
func (b *Book) ReachedAt(at netip.Addr) {
	b.update(func(r *Record) {
		if r.accepts(at) {
			r.External = at
			r.Reached = true
			r.Former = netip.Addr{}
		}
	})
}

// SeenAt records the addresses that servers see this machine's connections come from. Outgoing connections can use
// another address than incoming ones. So SeenAt keeps an external address that was learned in another way.
func (b *Book) SeenAt(sources []netip.Addr) {
	b.update(func(r *Record) {
		sources = slices.DeleteFunc(slices.Clone(sources), func(a netip.Addr) bool { return !r.accepts(a) })
		if public := slices.DeleteFunc(slices.Clone(sources), IsPrivate); len(public) > 0 {
			sources = public
		}
		if len(sources) == 0 || slices.Contains(sources, r.Source) {
			return
		}
		followsSource := cmp.Or(r.External, r.Source) == r.Source // External is unset, or equals Source.
		if followsSource {
			if r.Reached {
				r.Former = r.External
			}
			r.External = sources[0]
			r.Reached = false
		}
		r.Source = sources[0]
	})
}

// AnnounceSource makes the source address the external one, for a server that the others no longer seem to reach. If
// the old external address still works, the next connection to it restores it.
func (b *Book) AnnounceSource() {
	b.update(func(r *Record) {
		if r.Reached && r.Source != r.External && r.accepts(r.Source) {
			*r = Record{Own: r.Own, External: r.Source, Source: r.Source, Former: r.External}
		}
	})
}

// accepts reports whether a could become the external address. A private address never replaces a public one.
func (r *Record) accepts(a netip.Addr) bool {
	if !CanBeExternal(r.Own, a) {
		return false
	}
	hasPublic := r.External.IsValid() && !IsPrivate(r.External)
	return !hasPublic || !IsPrivate(a)
}

func (b *Book) update(change func(*Record)) {
	if !b.learns {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.record
	change(&b.record)
	if b.record != before {
		b.Changed.Notify()
	}
}

func text(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}
