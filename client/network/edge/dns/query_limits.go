package dns

import (
	"net/netip"

	"cube/internal/lib/share"
)

const (
	// Forwarded queries are limited because each one keeps sockets open until it is answered.
	nodeForwards, clientForwards = 1024, 256
	// guaranteedForwards is how many a container gets even if other containers have used up the node's limit.
	guaranteedForwards = 4
	// maxClients is the maximum number of containers that can be attached to a Linux bridge.
	maxClients = 1024
)

// limits prevents a single container from exhausting shared resources. Cached answers are not limited.
type limits struct {
	forwards share.Pool // by client
}

// startForward reserves a slot for a forwarded query. If it succeeds, the caller must call done.
func (l *limits) startForward(client netip.Addr) (done func(), ok bool) {
	holder := client.String()
	rule := func(own, total, n int64) bool {
		withinLimit := share.Fixed(clientForwards, nodeForwards)
		guaranteed := share.Fixed(guaranteedForwards, nodeForwards+guaranteedForwards*maxClients)
		return withinLimit(own, total, n) || guaranteed(own, total, n)
	}
	if !l.forwards.Take(holder, 1, rule) {
		return nil, false
	}
	return func() { l.forwards.Release(holder, 1) }, true
}
