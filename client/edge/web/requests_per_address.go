package web

import (
	"net/http"
	"net/netip"
	"sync"

	"cube/api"
	"cube/internal/lib/share"

	"github.com/hashicorp/go-hclog"
)

// requestLimit returns the maximum number of in-flight requests per client address, given the connection limit.
func requestLimit(connections int) int64 { return int64(connections * 4 / 5) }

// withinLimit calls send, or responds itself if the client's address has too many requests in flight. Trusted proxies
// are exempt from that, but not from the share of the route's namespace, whose instances decide how long requests take.
func (x *exchange) withinLimit(namespace api.Root, send func()) {
	if !x.origin.trusted {
		defer x.proxy.inFlight.add(x.origin.peer, -1)
		if int64(x.proxy.inFlight.add(x.origin.peer, 1)) > x.proxy.clients.perClient.Load() {
			x.proxy.log.log(hclog.Warn, "too many requests from one address; if it is a load balancer, add it to trusted_proxies", "client", x.origin.peer)
			x.respond(http.StatusTooManyRequests)
			return
		}
	}
	rule := share.Hard(x.proxy.clients.capacity.Load()).UnlessSingleTeam(namespace)
	if !x.proxy.byNamespace.Take(namespace, 1, rule) {
		x.proxy.log.log(hclog.Warn, "too many requests for one namespace; raise the open file limit",
			"namespace", namespace)
		x.respond(http.StatusServiceUnavailable)
		return
	}
	defer x.proxy.byNamespace.Release(namespace, 1)
	send()
}

// requestCounts tracks the number of in-flight requests per client. The zero value is ready to use.
type requestCounts struct {
	mu       sync.Mutex
	byClient map[netip.Addr]int
}

// add adjusts a client's request count and returns the new count.
func (c *requestCounts) add(client netip.Addr, delta int) int {
	client = clientNetwork(client)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byClient == nil {
		c.byClient = map[netip.Addr]int{}
	}
	n := c.byClient[client] + delta
	if n == 0 {
		delete(c.byClient, client)
	} else {
		c.byClient[client] = n
	}
	return n
}

// clientNetwork returns the address that limits apply to. Each IPv6 client has at least a /64.
func clientNetwork(client netip.Addr) netip.Addr {
	if client.Is6() {
		return netip.PrefixFrom(client, 64).Masked().Addr()
	}
	return client
}
