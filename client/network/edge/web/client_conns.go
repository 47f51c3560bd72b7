package web

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/internal/lib/budget"
)

// clientConns tracks client connections. Unlike http.Server, it also tracks websockets.
type clientConns struct {
	budget *budget.Budget
	log    *limitedLog
	trusts func(netip.Addr) bool

	mu  sync.Mutex
	all map[*clientConn]bool
}

// add registers a connection of a clientListener, before anything is read from it.
func (cs *clientConns) add(ctx context.Context, conn net.Conn) context.Context {
	c := conn.(*clientConn)
	peer := parseForwarded(conn.RemoteAddr().String()).Unmap().WithZone("")
	c.log = cs.log
	c.keepAlive = keepAlive
	if cs.trusts(peer) {
		c.keepAlive = trustedKeepAlive
	}
	c.closed, c.cancel = context.WithCancel(ctx)
	c.account = cs.budget.Open(peer, c.shed)
	c.account.Add(connBytes)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.all[c] = true
	c.idleTimer = time.AfterFunc(c.keepAlive, func() { cs.closeIfIdle(c) })
	return context.WithValue(c.closed, clientConnKey{}, c)
}

// closeIfIdle closes a connection that has been idle for too long, or else checks again when that could be the case.
//
// http.Server.IdleTimeout is unsuitable. It is the same for all clients, and its timer keeps each HTTP/2 connection
// that ends with open streams in memory until it fires.
func (cs *clientConns) closeIfIdle(c *clientConn) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if !cs.all[c] {
		return
	}
	idle := time.Since(c.idleSince)
	switch {
	case c.state != http.StateIdle:
		c.idleTimer.Reset(c.keepAlive)
	case idle < c.keepAlive:
		c.idleTimer.Reset(c.keepAlive - idle)
	default:
		c.cancel()
		go c.hangUp()
	}
}

func (cs *clientConns) setState(conn net.Conn, state http.ConnState) {
	c := conn.(*clientConn)
	if state == http.StateIdle {
		c.endHTTP1()
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.state = state
	switch state {
	case http.StateIdle:
		c.idleSince = time.Now()
	case http.StateClosed:
		cs.close(c)
	}
}

// close closes a connection and releases what belongs to it. It can be called more than once. cs.mu must be held.
func (cs *clientConns) close(c *clientConn) {
	if !cs.all[c] {
		return
	}
	delete(cs.all, c)
	c.abort()
	c.account.Close()
	c.keep(nil)
	c.idleTimer.Stop()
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
	c.resets++
	if c.resets == maxResets {
		cs.close(c)
		cs.log.log(hclog.Warn, "closed a connection that canceled too many requests", "client", c.RemoteAddr())
	}
}

func (cs *clientConns) closeIdleHTTP1(idleFor time.Duration) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for c := range cs.all {
		idleHTTP1 := c.state == http.StateIdle && c.frames.Load() == nil
		if idleHTTP1 && time.Since(c.idleSince) > idleFor {
			cs.close(c)
		}
	}
}

func (cs *clientConns) closeAll() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for c := range cs.all {
		cs.close(c)
	}
}

// count returns the number of connections, and how many of them may still send an HTTP/1 request.
func (cs *clientConns) count() (total, http1 int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for c := range cs.all {
		if c.state != http.StateHijacked && c.frames.Load() == nil {
			http1++
		}
	}
	return len(cs.all), http1
}
