package httpserver

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"time"

	"cube/internal/lib/budget"
)

const tlsHandshakeRecord = 0x16 // first byte of every TLS connection

// splitListener accepts both TLS and plain connections on one port. The CLI uses TLS even on the loopback address,
// because any local user could be listening there.
type splitListener struct {
	net.Listener
	// onTLS returns the connection to serve, or nil if it has handled the connection itself.
	onTLS    func(context.Context, net.Conn) net.Conn
	accepted chan acceptResult
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

type acceptResult struct {
	conn net.Conn
	err  error
}

func newSplitListener(inner net.Listener, onTLS func(context.Context, net.Conn) net.Conn) *splitListener {
	l := &splitListener{Listener: inner, onTLS: onTLS, accepted: make(chan acceptResult)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.running.Go(func() {
		for l.ctx.Err() == nil {
			if conn, err := inner.Accept(); err != nil {
				l.deliver(acceptResult{err: err}) // net/http decides whether and when to retry.
			} else {
				l.running.Go(func() { l.classify(conn) })
			}
		}
	})
	return l
}

// classify detects TLS from a connection's first byte. Each connection has its own goroutine, so an idle connection
// doesn't block the others.
func (l *splitListener) classify(raw net.Conn) {
	defer context.AfterFunc(l.ctx, func() { raw.Close() })()
	first := make([]byte, 1)
	_ = raw.SetReadDeadline(time.Now().Add(headerTimeout)) // If this fails, the read below fails too.
	if _, err := io.ReadFull(raw, first); err != nil {
		raw.Close()
		return
	}
	_ = raw.SetReadDeadline(time.Time{})
	var conn net.Conn = &peekedConn{raw, io.MultiReader(bytes.NewReader(first), raw)}
	if first[0] == tlsHandshakeRecord {
		conn = l.onTLS(budget.Of(raw).Context(l.ctx), conn)
	}
	if conn == nil || !l.deliver(acceptResult{conn: conn}) {
		raw.Close()
	}
}

func (l *splitListener) deliver(r acceptResult) bool {
	select {
	case l.accepted <- r:
		return true
	case <-l.ctx.Done():
		return false
	}
}

func (l *splitListener) Accept() (net.Conn, error) {
	select {
	case r := <-l.accepted:
		return r.conn, r.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *splitListener) Close() error {
	l.cancel()
	defer l.running.Wait()
	return l.Listener.Close()
}

// peekedConn wraps a connection and replays the first byte, which has already been read.
type peekedConn struct {
	net.Conn
	in io.Reader
}

// NetConn returns the underlying connection.
func (c *peekedConn) NetConn() net.Conn { return c.Conn }

func (c *peekedConn) Read(p []byte) (int, error) { return c.in.Read(p) }
