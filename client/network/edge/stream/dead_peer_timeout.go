package stream

import (
	"net"
	"time"

	"cube/client/network/edge/tcpstate"
)

const (
	// deadPeerTimeout is how long the machine of a removed or lost instance may be silent.
	deadPeerTimeout = 10 * time.Second
	// stalledTimeout is how long one side may read nothing after the other has closed. It may be stuck in a write.
	stalledTimeout = time.Minute
	// deliveryInterval is how often awaitDelivery polls. It is short because such a stuck write only fails after
	// awaitDelivery has returned.
	deliveryInterval = 50 * time.Millisecond
)

// probeInstance resets the connection if the instance's machine is down. Otherwise, the client would wait up to 15
// minutes for a TCP timeout.
func (c *connection) probeInstance() { tcpstate.WhenDead(c.instance, deadPeerTimeout, c.reset) }

// awaitDelivery waits until the remaining side has received everything that the other side sent before it closed.
// Closing a socket that has unread data would discard the rest. If delivery stalls, it resets the connection.
func (c *connection) awaitDelivery(remaining *net.TCPConn) {
	var delivered uint64
	for stalled := time.Duration(0); stalled < stalledTimeout; stalled += deliveryInterval {
		relayed := c.halfClosed.Load()
		s := tcpstate.Of(remaining)
		allDelivered := relayed && !s.Pending
		if !s.Open || allDelivered {
			return
		}
		if s.Delivered != delivered {
			delivered = s.Delivered
			stalled = 0
		}
		time.Sleep(deliveryInterval)
	}
	c.reset()
}
