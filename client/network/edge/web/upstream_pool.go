package web

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"cube/client/network/edge/table"
)

// reuseFor is how long an idle connection to an instance can be reused. A POST is lost if the instance closes the
// connection just as we send it, so this must be shorter than any server's keep-alive timeout (gunicorn: 2 s, Node.js:
// 5 s). A busy route reuses its connections much sooner, and a quiet route can afford to open new connections.
const reuseFor = 750 * time.Millisecond

// pool holds the connections to one backend.
type pool struct {
	backend    *table.Backend
	h2c        *http.Transport
	replayDebt atomic.Int64
	probes     singleflight.Group
	closed     atomic.Bool

	mu       sync.Mutex
	idle     []*instanceConn // most recently used last
	sweeping bool            // a call to sweep is scheduled
}

func (p *Proxy) poolFor(b *table.Backend) *pool {
	if found, ok := p.pools.Load(b); ok {
		return found.(*pool)
	}
	created := &pool{backend: b}
	created.h2c = created.newH2CTransport()
	if found, ok := p.pools.LoadOrStore(b, created); ok {
		return found.(*pool)
	}
	context.AfterFunc(b.Removed(), func() {
		p.pools.Delete(b)
		created.close()
	})
	return created
}

func (p *Proxy) closePools() {
	for _, found := range p.pools.Range {
		found.(*pool).close()
	}
	if t := p.ui.Load(); t != nil {
		t.CloseIdleConnections()
	}
}

// close closes idle connections now, and busy connections after their requests finish.
func (p *pool) close() {
	p.closed.Store(true)
	p.closeIdle()
}

func (p *pool) closeIdle() {
	p.h2c.CloseIdleConnections()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle {
		c.close()
	}
	p.idle = nil
}

func (p *pool) dial(ctx context.Context) (*net.TCPConn, error) {
	conn, err := p.backend.Dial(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotSent, err)
	}
	return conn, nil
}

// get returns a connection with the given instanceConn.serverName. The timeout is for the TLS handshake.
func (p *pool) get(ctx context.Context, serverName string, timeout time.Duration) (*instanceConn, error) {
	for c := p.pop(serverName); c != nil; c = p.pop(serverName) {
		if time.Since(c.respondedAt) < reuseFor && c.quiet() {
			return c, nil
		}
		c.close()
	}
	conn, err := p.dial(ctx)
	if err != nil {
		return nil, err
	}
	c := newInstanceConn(conn, p)
	if serverName != "" {
		err = c.startTLS(ctx, serverName, timeout)
	}
	return c, err
}

func (p *pool) pop(serverName string) *instanceConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, c := range slices.Backward(p.idle) {
		if c.serverName == serverName {
			p.idle = slices.Delete(p.idle, i, i+1)
			return c
		}
	}
	return nil
}

func (p *pool) put(c *instanceConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed.Load() {
		c.close()
		return
	}
	p.idle = append(p.idle, c)
	if !p.sweeping {
		p.sweeping = true
		time.AfterFunc(reuseFor, p.sweep)
	}
}

func (p *pool) sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = slices.DeleteFunc(p.idle, func(c *instanceConn) bool {
		expired := time.Since(c.respondedAt) >= reuseFor
		if expired {
			c.close()
		}
		return expired
	})
	p.sweeping = len(p.idle) > 0
	if p.sweeping {
		time.AfterFunc(reuseFor, p.sweep)
	}
}
