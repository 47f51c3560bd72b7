package table

import (
	"context"
	"net/netip"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"
)

const (
	// Looking up a new name triggers a request to the servers. These limits cap a node at 100 requests per second,
	// including bursts.
	nodeNameRate, nodeNameBurst     = 80, 20
	callerNameRate, callerNameBurst = 20, 40
	// maxCallers is the maximum number of containers that can be attached to a Linux bridge.
	maxCallers = 1024
)

// lookupLimits keeps a single container from using up the node's requests to the servers.
type lookupLimits struct {
	node *rate.Limiter

	mu      sync.Mutex
	callers *simplelru.LRU[netip.Addr, *rate.Limiter]
}

func newLookupLimits() *lookupLimits {
	callers, _ := simplelru.NewLRU[netip.Addr, *rate.Limiter](maxCallers, nil) // The size is valid.
	return &lookupLimits{callers: callers, node: rate.NewLimiter(nodeNameRate, nodeNameBurst)}
}

func (l *lookupLimits) limiterOf(caller netip.Addr) *rate.Limiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	limiter, ok := l.callers.Get(caller)
	if !ok {
		limiter = rate.NewLimiter(callerNameRate, callerNameBurst)
		l.callers.Add(caller, limiter)
	}
	return limiter
}

// LookupFor is Lookup for a name that a container has chosen. A name that the table doesn't know yet has to wait for
// the rate limits, and fails immediately if the wait would exceed the deadline of ctx.
func (t *Table) LookupFor(ctx context.Context, caller netip.Addr, name string) (*Service, error) {
	if caller.IsValid() && !t.Known(name) {
		if err := t.limits.limiterOf(caller).Wait(ctx); err != nil {
			return nil, err
		}
		if err := t.limits.node.Wait(ctx); err != nil {
			return nil, err
		}
	}
	return t.Lookup(ctx, name)
}
