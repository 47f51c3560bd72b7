package web

import (
	"net/netip"
	"sync"
)

// requestCounts counts the requests in flight by client. The zero value is ready for use.
type requestCounts struct {
	mu       sync.Mutex
	byClient map[netip.Addr]int
}

// add adjusts a client's request count and returns the new count.
func (c *requestCounts) add(client netip.Addr, delta int) int {
	if client.Is6() {
		client = netip.PrefixFrom(client, 64).Masked().Addr() // Each IPv6 client has at least a /64.
	}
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
