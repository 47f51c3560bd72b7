package dns

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
)

const (
	// Looking up a new name triggers a request to the servers. These limits cap a node at 100 requests per second,
	// including bursts.
	nodeNameRate, nodeNameBurst     = 80, 20
	clientNameRate, clientNameBurst = 20, 40
	// Forwarded queries are limited because each one keeps sockets open until it is answered.
	nodeForwards, clientForwards = 1024, 256
	// maxClients is the maximum number of containers that can be attached to a Linux bridge.
	maxClients = 1024
)

// limits prevents a single container from exhausting shared resources. Known names and cached answers are not limited.
type limits struct {
	node    quota
	logging rate.Sometimes

	mu      sync.Mutex
	clients *simplelru.LRU[netip.Addr, quota]
}

type quota struct {
	names    *rate.Limiter
	forwards *semaphore.Weighted
}

func newLimits() *limits {
	clients, _ := simplelru.NewLRU[netip.Addr, quota](maxClients, nil) // It only fails if the size isn't positive.
	return &limits{clients: clients, logging: rate.Sometimes{Interval: time.Minute},
		node: quota{rate.NewLimiter(nodeNameRate, nodeNameBurst), semaphore.NewWeighted(nodeForwards)}}
}

func (l *limits) of(client netip.Addr) quota {
	l.mu.Lock()
	defer l.mu.Unlock()
	q, ok := l.clients.Get(client)
	if !ok {
		q = quota{rate.NewLimiter(clientNameRate, clientNameBurst), semaphore.NewWeighted(clientForwards)}
		l.clients.Add(client, q)
	}
	return q
}

// waitForNewName waits until the rate limit allows the client to look up a new name. It fails immediately if the wait
// would exceed the deadline of ctx.
func (l *limits) waitForNewName(ctx context.Context, client netip.Addr) error {
	if err := l.of(client).names.Wait(ctx); err != nil {
		return err
	}
	return l.node.names.Wait(ctx)
}

// startForward reserves a slot for a forwarded query. If it succeeds, the caller must call done.
func (l *limits) startForward(client netip.Addr) (done func(), ok bool) {
	own := l.of(client).forwards
	if !own.TryAcquire(1) {
		return nil, false
	}
	if !l.node.forwards.TryAcquire(1) {
		own.Release(1)
		return nil, false
	}
	return func() {
		l.node.forwards.Release(1)
		own.Release(1)
	}, true
}
