package stream

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/network/edge/outcome"
	"cube/client/network/edge/table"
	"cube/client/network/edge/tcpstate"
	"cube/internal/lib/budget"
	"cube/internal/protocol/rpc"
)

// connection pairs a client's TCP connection with the upstream connection to an instance.
type connection struct {
	proxy            *Proxy
	client, instance *net.TCPConn
	aborted          context.Context // done when the connection must be reset
	account          *budget.Account // nil unless the port is exposed
	untrusted        bool            // the client must not send a PROXY header
	cleanups         []func()        // run when the connection has ended
	halfClosed       atomic.Bool     // one direction has been closed
}

// start runs the open callback and then begins to relay data. The callback must call c.dial.
func (c *connection) start(open func(*connection) error) {
	stop := context.AfterFunc(c.proxy.aborted, func() { reset(c.client) })
	err := open(c)
	stop()
	if err != nil {
		c.proxy.config.Logger.Debug("refused a connection", "client", c.client.RemoteAddr(), "error", err)
		c.reset()
		c.cleanUp()
		return
	}
	c.onDone(c.aborted, c.reset)
	// Relay on fresh goroutines to save memory, since dialing has grown this goroutine's stack.
	c.proxy.running.Go(func() { c.relay(c.instance, c.client) })
	c.proxy.running.Go(func() { c.relay(c.client, c.instance) })
}

// hold takes the result of limit.acquire or authorize, and keeps it until the connection is closed.
func (c *connection) hold(release func(), err error) error {
	if err == nil {
		c.cleanups = append(c.cleanups, release)
	}
	return err
}

// connectionBytes is what an idle connection holds, mostly in the stacks of its goroutines.
const connectionBytes = 14 << 10

// openAccount charges the connection to the budget until it is closed.
func (c *connection) openAccount(sender netip.Addr) {
	var shed context.CancelFunc
	c.aborted, shed = context.WithCancel(c.aborted)
	c.account = c.proxy.config.Budget.Open(sender, shed)
	c.cleanups = append(c.cleanups, c.account.Close, shed)
	c.account.SetKind(budget.Exposed)
	c.account.AddSockets(1)
	c.account.Add(connectionBytes)
	tcpstate.LimitUnsent(c.client) // The budget doesn't see what the kernel queues.
}

// charge is like budget.Account.Add, for the data that waits for a slow reader.
func (c *connection) charge(n int) {
	if c.account != nil {
		c.account.Add(int64(n))
	}
}

func (c *connection) dial(t target) error {
	revoked, release, err := c.proxy.authorize(c.aborted, t)
	if err := c.hold(release, err); err != nil {
		return err
	}
	result := api.OutcomeNoInstance
	backend, err := c.proxy.connect(c.aborted, t, func(b *table.Backend, port api.ServicePort) (err error) {
		result = api.OutcomeUnreachable
		c.instance, err = b.Dial(c.aborted)
		if err == nil && port.CloseUnhealthy {
			c.onDone(b.Unhealthy(), c.reset)
		}
		return err
	})
	if err == nil {
		result = api.OutcomeServed
	}
	if t.label != "" && c.aborted.Err() == nil {
		key := rpc.RouteKey{Service: t.service, Exposed: t.label}
		c.proxy.config.Table.Outcomes.Record(outcome.Request{Route: key, Outcome: result}, time.Now())
	}
	if err != nil {
		return err
	}
	c.cleanups = append(c.cleanups, backend.Release)
	c.onDone(backend.RemovedOrLost(), c.probeInstance)
	c.onDone(backend.Abandoned(), c.reset)
	c.onDone(revoked, c.reset)
	return revoked.Err()
}

// onDone arranges for f to be called if the given event occurs while the connection is open.
func (c *connection) onDone(event context.Context, f func()) {
	stop := context.AfterFunc(event, f)
	c.cleanups = append(c.cleanups, func() { stop() })
}

func (c *connection) cleanUp() {
	for _, f := range c.cleanups {
		f()
	}
}

// reset aborts both connections, so that neither side mistakes a failure for a clean EOF.
func (c *connection) reset() {
	reset(c.client)
	if c.instance != nil {
		reset(c.instance)
	}
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}

// relay copies data in one direction. Whichever direction finishes last closes the connection.
func (c *connection) relay(dst, src *net.TCPConn) {
	err := c.copy(dst, src)
	switch {
	case err == nil:
		_ = dst.CloseWrite()
	case errors.Is(err, unix.EPIPE):
		// dst closed cleanly, but its remaining data may still be in flight to src.
		c.awaitDelivery(src)
	default:
		c.reset()
	}
	if c.halfClosed.Swap(true) {
		_ = dst.Close()
		_ = src.Close()
		c.cleanUp()
	}
}

// copy is like io.Copy, but doesn't hold a pipe (two extra file descriptors) while src is idle.
func (c *connection) copy(dst, src *net.TCPConn) error {
	r := c.proxy.newReader(src)
	defer r.release()
	inspect := c.untrusted && src == c.client
	for {
		data, err := r.next()
		if err != nil || len(data) == 0 {
			return err
		}
		if inspect && isProxyHeader(data) {
			return errForgedHeader
		}
		inspect = false // A header can only be at the start.
		c.charge(len(buffer{}))
		_, err = dst.Write(data)
		if err == nil && len(data) == len(buffer{}) {
			err = spliceQueued(dst, src, r.conn)
		}
		c.charge(-len(buffer{}))
		if err != nil {
			return err
		}
	}
}

// spliceQueued moves data inside the kernel until src has no more data queued.
func spliceQueued(dst, src *net.TCPConn, raw syscall.RawConn) error {
	for {
		var queued uint32
		err := raw.Control(func(fd uintptr) { queued, _ = unix.IoctlGetUint32(int(fd), unix.SIOCINQ) })
		if err != nil || queued == 0 {
			return err
		}
		if _, err := io.CopyN(dst, src, int64(queued)); err != nil {
			return err
		}
	}
}
