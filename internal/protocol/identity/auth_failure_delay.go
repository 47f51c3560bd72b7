package identity

import (
	"sync"
	"time"
)

// After FreeFailures invalid tokens or invitations from one address within a minute, each further rejection is delayed
// by FailureDelay. Valid credentials are never delayed, so an attacker can't lock out users who share the address.
const (
	FreeFailures = 10
	FailureDelay = time.Second
)

// maxSources bounds the memory that unauthenticated clients can use. It is twice the number of nodes in a large
// cluster.
const maxSources = 10_000

// Attempts counts attempts per source in one-minute windows. The zero value is ready to use. It is safe for concurrent
// use.
type Attempts struct {
	mu     sync.Mutex
	since  time.Time
	counts map[string]int
}

// Add records an attempt and returns the source's count for the current minute.
func (a *Attempts) Add(source string, now time.Time) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.since) > time.Minute {
		a.since = now
		a.counts = map[string]int{}
	}
	if a.counts[source] == 0 && len(a.counts) >= maxSources {
		source = "" // Once the limit is reached, all new sources share one counter.
	}
	a.counts[source]++
	return a.counts[source]
}
