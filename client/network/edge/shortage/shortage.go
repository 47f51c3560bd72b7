// Package shortage remembers what the edge process has run out of, so that the node can report it.
package shortage

import (
	"slices"
	"sync"
	"time"
)

// memory is how long a shortage is reported. It also bounds how often a flood can change the node's attributes.
const memory = 5 * time.Minute

// Kind is what has run out.
type Kind string

// The kinds of shortage.
const (
	Connections Kind = "connections"
	Flows       Kind = "flows"
	Memory      Kind = "memory"
	Ports       Kind = "ports"
)

// Recorder holds the recent shortages. The zero value is ready to use, and is safe for concurrent use.
type Recorder struct {
	mu     sync.Mutex
	latest map[Kind]time.Time
}

// Record notes that something has run out just now.
func (r *Recorder) Record(k Kind) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest == nil {
		r.latest = map[Kind]time.Time{}
	}
	r.latest[k] = time.Now()
}

// Recent returns the shortages of the last five minutes, sorted by name.
func (r *Recorder) Recent() (kinds []Kind) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, at := range r.latest {
		if time.Since(at) < memory {
			kinds = append(kinds, k)
		}
	}
	slices.Sort(kinds)
	return kinds
}
