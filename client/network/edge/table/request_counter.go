package table

import (
	"math/rand/v2"
	"sync"
	"time"

	"cube/internal/protocol/rpc"
)

// requestCounter tracks the time integral of the number of in-flight HTTP requests. Periodic sampling would miss
// bursts, and summing completed requests would miss hung requests.
type requestCounter struct {
	mu       sync.Mutex // guards the fields below
	total    rpc.RequestTotal
	started  time.Time // zero until the first use
	inFlight int64
}

// add brings the total up to date, changes the number of requests in flight by delta, and returns the total.
func (c *requestCounter) add(delta int64) rpc.RequestTotal {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.started.IsZero() {
		c.started = time.Now()
		c.total.Counter = rand.Uint64()
	}
	elapsed := time.Since(c.started)
	c.total.Busy += time.Duration(c.inFlight) * (elapsed - c.total.Elapsed)
	c.total.Elapsed = elapsed
	c.inFlight += delta
	return c.total
}

// BeginRequest counts an HTTP request as in flight to the backend's service. The caller must call EndRequest exactly
// once.
func (b *Backend) BeginRequest() { b.service.requests.add(1) }

// EndRequest stops counting a request. It also works after the backend has been removed.
func (b *Backend) EndRequest() { b.service.requests.add(-1) }

// RequestTotals reads the request counters of the named services. It omits services that the ingress doesn't refer to.
func (t *Table) RequestTotals(services []string) map[string]rpc.RequestTotal {
	t.mu.RLock()
	defer t.mu.RUnlock()
	totals := map[string]rpc.RequestTotal{}
	for _, name := range services {
		if t.routed[name] {
			totals[name] = t.services[name].requests.add(0)
		}
	}
	return totals
}
