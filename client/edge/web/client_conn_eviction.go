package web

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/client/edge/shortage"
)

// clientConns tracks client connections. Unlike http.Server, it also tracks websockets.
type clientConns struct {
	limit     func() int // can be raised while the process runs
	log       *limitedLog
	shortages *shortage.Recorder
	// trusts is set if the server's only idle timeout is the one for trusted proxies. Other clients then get a timer.
	trusts func(netip.Addr) bool
	// perClient limits the requests in flight from one address, so that a single client can't keep all connections
	// busy.
	perClient atomic.Int64
	capacity  atomic.Int64 // the latest result of limit

	mu      sync.Mutex
	all     map[net.Conn]*clientConn
	waiting list.List // connections without a complete request, oldest first
}

type clientConn struct {
	conn      net.Conn
	cancel    context.CancelFunc // cancels the connection's requests
	http2     atomic.Bool
	ended     atomic.Bool
	idleTimer *time.Timer                  // may be nil; see clientConns.trusts
	signedIn  atomic.Pointer[instanceConn] // idle, and only for this client; see signsIn

	// The fields below are guarded by clientConns.mu.
	state       http.ConnState
	idleSince   time.Time
	waiting     *list.Element
	resets      int
	resetsSince time.Time
}

// end releases what belongs to a closed connection.
func (c *clientConn) end() {
	c.cancel()
	c.ended.Store(true)
	c.keep(nil)
	if c.idleTimer != nil {
		c.idleTimer.Stop()
	}
}

type clientConnKey struct{}

func clientOf(r *http.Request) *clientConn { return r.Context().Value(clientConnKey{}).(*clientConn) }

// add registers a new connection. If the limit is reached, it closes the connection that has been idle the longest, so
// that idle connections can't lock out legitimate clients. If all other connections are busy, the new connection is
// closed instead.
func (cs *clientConns) add(ctx context.Context, conn net.Conn) context.Context {
	limitUnsent(conn)
	c := &clientConn{conn: conn}
	ctx, c.cancel = context.WithCancel(ctx)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.all[conn] = c
	if cs.trusts != nil && !cs.trusts(parseForwarded(conn.RemoteAddr().String()).Unmap().WithZone("")) {
		c.idleTimer = time.AfterFunc(keepAlive, func() { cs.closeIfIdle(c) })
	}
	c.waiting = cs.waiting.PushBack(c)
	limit := cs.limit()
	cs.capacity.Store(int64(limit))
	cs.perClient.Store(requestLimit(limit))
	if len(cs.all) > limit {
		cs.close(cs.waiting.Front().Value.(*clientConn))
		cs.shortages.Record(shortage.Connections)
		cs.log.log(hclog.Warn, "closing excess connections; raise the open file limit", "connections", limit)
	}
	return context.WithValue(ctx, clientConnKey{}, c)
}

// closeIfIdle closes a connection that has been idle for keepAlive, or else checks again when that could be the case.
func (cs *clientConns) closeIfIdle(c *clientConn) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch idle := time.Since(c.idleSince); {
	case c.ended.Load():
	case c.state != http.StateIdle:
		c.idleTimer.Reset(keepAlive)
	case idle < keepAlive:
		c.idleTimer.Reset(keepAlive - idle)
	default:
		cs.close(c)
	}
}

func (cs *clientConns) setState(conn net.Conn, state http.ConnState) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.all[conn]
	if c == nil || state == http.StateNew {
		return
	}
	c.state = state
	cs.waiting.Remove(c.waiting)
	switch state {
	case http.StateIdle:
		c.idleSince = time.Now()
		c.waiting = cs.waiting.PushBack(c)
	case http.StateClosed:
		c.end()
		delete(cs.all, conn)
	}
}

// markWaiting marks a connection as evictable after its request was rejected. This lets the add method close it even if
// the rest of the request never arrives.
func (cs *clientConns) markWaiting(c *clientConn) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.all[c.conn] != nil {
		cs.waiting.Remove(c.waiting)
		c.waiting = cs.waiting.PushBack(c)
	}
}

// close closes a client connection. cs.mu must be held.
func (cs *clientConns) close(c *clientConn) {
	cs.waiting.Remove(c.waiting)
	delete(cs.all, c.conn)
	conn := c.conn
	if encrypted, ok := conn.(*tls.Conn); ok {
		conn = encrypted.NetConn() // Sending the TLS close_notify alert could block.
	}
	_ = conn.Close()
	c.end()
}

// endUpgrade stops tracking a hijacked connection, since http.Server doesn't report when those end.
func (cs *clientConns) endUpgrade(c *clientConn) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.state == http.StateHijacked {
		cs.close(c)
	}
}

// countReset records a request that the client canceled before the response started.
func (cs *clientConns) countReset(c *clientConn) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if time.Since(c.resetsSince) > resetWindow {
		c.resetsSince = time.Now()
		c.resets = 0
	}
	if c.resets++; c.resets == maxResets {
		cs.close(c)
		cs.log.log(hclog.Warn, "closed a connection that canceled too many requests", "client", c.conn.RemoteAddr())
	}
}

func (cs *clientConns) closeIdleHTTP1(idleFor time.Duration) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.all {
		if c.state == http.StateIdle && !c.http2.Load() && time.Since(c.idleSince) > idleFor {
			cs.close(c)
		}
	}
}

func (cs *clientConns) closeAll() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.all {
		cs.close(c)
	}
}

// count returns the number of connections, and how many of them may still send an HTTP/1 request.
func (cs *clientConns) count() (total, http1 int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.all {
		if c.state != http.StateHijacked && !c.http2.Load() {
			http1++
		}
	}
	return len(cs.all), http1
}
