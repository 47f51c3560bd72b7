package agent

import (
	"net"
	"net/http"
	"sync"
	"time"

	"cube/api"
)

// After freeFailures invalid tokens within failureWindow, an address has to wait for each further refusal. Valid tokens
// are never delayed, so nobody can lock out others who share the address.
const (
	freeFailures       = 10
	failureWindow      = time.Minute
	failureDelay       = time.Second
	maxFailureCounters = 4096
)

// failureCounter counts failed authentications by source address. The zero value is ready to use.
type failureCounter struct {
	mu     sync.Mutex
	since  time.Time
	counts map[string]int
}

// add records a failure and returns the address's count for the current window.
func (f *failureCounter) add(from string, now time.Time) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.since) > failureWindow {
		f.since = now
		f.counts = map[string]int{}
	}
	if f.counts[from] == 0 && len(f.counts) >= maxFailureCounters {
		from = "" // All further addresses share a counter.
	}
	f.counts[from]++
	return f.counts[from]
}

// recordFailure adds a failed authentication to the audit log. The entry contains nothing that the sender has chosen,
// so repeated failures are merged into one line.
func (a *authenticator) recordFailure(r *http.Request, detail string) {
	a.tokens.RecordRefusal(api.AuditEntry{Action: "authenticate", From: a.source(r), Detail: detail})
}

// source returns the value for api.Caller.From.
func (a *authenticator) source(r *http.Request) string {
	if _, isLocal := localPeerFrom(r.Context()); isLocal {
		return a.self.Name
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}
