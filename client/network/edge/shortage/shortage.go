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

// Problem says what has happened, and what to do.
func (k Kind) Problem() string {
	switch k {
	case Flows:
		return "the edge's table of UDP flows was full, so it dropped the idlest. Have callers reuse their sockets, or raise net.ipv4.ip_local_port_range and the open file limit"
	case Memory:
		return "the edge was overloaded, and closed the connections that held the most memory. Look for their address in edge.log. If they were real visitors, add memory or another edge"
	case Ports:
		return "the edge ran out of local ports. Have callers reuse their connections, add instances, or widen net.ipv4.ip_local_port_range"
	}
	return "the edge had too many connections, and closed some. Look for the caller in edge.log, or raise the agent's open file limit"
}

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
