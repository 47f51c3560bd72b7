package dns

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"cube/internal/lib/share"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"
)

const (
	// Looking up a new name triggers a request to the servers. These limits cap a node at 100 requests per second,
	// including bursts.
	nodeNameRate, nodeNameBurst     = 80, 20
	clientNameRate, clientNameBurst = 20, 40
	// Forwarded queries are limited because each one keeps sockets open until it is answered.
	nodeForwards, clientForwards = 1024, 256
	// sureForwards is how many a container gets even if other containers have used up the node's limit.
	sureForwards = 4
	// maxClients is the maximum number of containers that can be attached to a Linux bridge.
	maxClients = 1024
)

// limits prevents a single container from exhausting shared resources. Known names and cached answers are not limited.
type limits struct {
	names    *rate.Limiter
	forwards share.Pool // by client
	logging  rate.Sometimes

	mu      sync.Mutex
	clients *simplelru.LRU[netip.Addr, *rate.Limiter]
}

func newLimits() *limits {
	clients, _ := simplelru.NewLRU[netip.Addr, *rate.Limiter](maxClients, nil) // The size is valid.
	return &limits{clients: clients, logging: rate.Sometimes{Interval: time.Minute},
		names: rate.NewLimiter(nodeNameRate, nodeNameBurst)}
}

func (l *limits) of(client netip.Addr) *rate.Limiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	q, ok := l.clients.Get(client)
	if !ok {
		q = rate.NewLimiter(clientNameRate, clientNameBurst)
		l.clients.Add(client, q)
	}
	return q
}

// waitForNewName waits until the rate limit allows the client to look up a new name. It fails immediately if the wait
// would exceed the deadline of ctx.
func (l *limits) waitForNewName(ctx context.Context, client netip.Addr) error {
	if err := l.of(client).Wait(ctx); err != nil {
		return err
	}
	return l.names.Wait(ctx)
}

// startForward reserves a slot for a forwarded query. If it succeeds, the caller must call done.
func (l *limits) startForward(client netip.Addr) (done func(), ok bool) {
	holder := client.String()
	rule := func(own, total, n int64) bool {
		return share.Fixed(clientForwards, nodeForwards)(own, total, n) ||
			share.Fixed(sureForwards, nodeForwards+sureForwards*maxClients)(own, total, n)
	}
	if !l.forwards.Take(holder, 1, rule) {
		return nil, false
	}
	return func() { l.forwards.Release(holder, 1) }, true
}
