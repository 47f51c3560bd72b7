package web

import (
	"sync"

	"cube/internal/lib/budget"
)

// What things hold in the heap and in stacks. TestChargesCoverMemory compares the estimates with the facts.
const (
	connBytes      = 20 << 10 // a client's connection, with net/http's goroutine and buffers
	handshakeBytes = 32 << 10 // on top of that, during the TLS handshake
	tlsBytes       = 6 << 10  // and afterward, without its buffers
	http2Bytes     = 32 << 10 // more goroutines, the header tables, and a buffer for one frame
	streamBytes    = 12 << 10 // an HTTP/2 request
	bodyChunkBytes = 16 << 10 // what HTTP/2 allocates for the first byte of a body
	forwardBytes   = 28 << 10 // a request's way to an instance, with the connection
	upstreamTLS    = 48 << 10 // on top of that, if the instance speaks HTTPS
	tunnelBytes    = 10 << 10 // an idle WebSocket, instead of connBytes
	compressBytes  = 1200 << 10
)

// requestCharge is the part of a connection's account that lasts as long as a handler. It is safe for concurrent use.
type requestCharge struct {
	account *budget.Account

	mu       sync.Mutex
	bytes    int64
	released bool
}

// add is like budget.Account.Add. It does nothing after release.
func (c *requestCharge) add(n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.released {
		c.bytes += n
		c.account.Add(n)
	}
}

func (c *requestCharge) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.account.Add(-c.bytes)
	c.released = true
}

// whileServing calls send, which uses a connection to an instance or a gateway.
func (x *exchange) whileServing(send func()) {
	x.client.countServing(1)
	defer x.client.countServing(-1)
	x.charge.add(forwardBytes)
	send()
}
