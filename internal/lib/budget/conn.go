package budget

import (
	"context"
	"net"
	"net/netip"
	"sync"
)

const (
	// connBytes covers a connection's goroutines and buffers, with TLS.
	connBytes = 40 << 10
	// handshakeExpansion is what a byte of a handshake costs: it is in a buffer that has doubled, and in parsed form.
	handshakeExpansion = 4
)

// Conn is a connection that pays for what it receives, for protocols that keep all of a peer's first messages.
//
// Its methods, other than those of net.Conn, do nothing if it is nil.
type Conn struct {
	net.Conn
	closed context.Context
	cancel context.CancelFunc

	mu        sync.Mutex
	account   *Account // nil after Exempt and Close
	charged   int64
	expansion int64 // bytes to charge for each one that is read
}

// Admit charges a connection to the budget, until it is closed or exempted.
func (b *Budget) Admit(conn net.Conn) *Conn {
	c := &Conn{Conn: conn}
	c.closed, c.cancel = context.WithCancel(context.Background())
	c.openAccount(b)
	c.Hold(0, handshakeExpansion)
	return c
}

func (c *Conn) openAccount(b *Budget) {
	peer, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	c.account = b.Open(peer.Addr(), func() { _ = c.abort() })
}

func (c *Conn) abort() error {
	c.cancel()
	return c.Conn.Close()
}

// Listener returns a listener that admits each connection of l.
func (b *Budget) Listener(l net.Listener) net.Listener { return listener{l, b} }

type listener struct {
	net.Listener
	budget *Budget
}

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.budget.Admit(conn), nil
}

// Of returns the Conn below a connection's layers, such as TLS, or nil if there is none.
func Of(conn net.Conn) *Conn {
	switch conn := conn.(type) {
	case *Conn:
		return conn
	case interface{ NetConn() net.Conn }:
		return Of(conn.NetConn())
	}
	return nil
}

// Context returns a context that is also done once the connection is closed or shed. Whatever waits on behalf of the
// connection must use it, because the budget counts the memory of a shed connection as free.
func (c *Conn) Context(parent context.Context) context.Context {
	if c == nil {
		return parent
	}
	ctx, cancel := context.WithCancel(parent)
	context.AfterFunc(c.closed, cancel)
	return ctx
}

// NetConn returns the underlying connection.
func (c *Conn) NetConn() net.Conn { return c.Conn }

func (c *Conn) Read(p []byte) (int, error) {
	c.pace()
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.charge(c.charged + int64(n)*c.expansion)
	return n, err
}

func (c *Conn) pace() {
	c.mu.Lock()
	account := c.account
	c.mu.Unlock()
	if account != nil {
		account.Pace(c.closed)
	}
}

// charge sets the bytes on the account. c.mu must be held.
func (c *Conn) charge(bytes int64) {
	if c.account != nil {
		c.account.Add(bytes - c.charged)
		c.charged = bytes
	}
}

// Hold replaces the charge for what was received so far. From now on, each byte that is read adds expansion bytes.
func (c *Conn) Hold(bytes, expansion int64) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expansion = expansion
	c.charge(connBytes + bytes)
}

// Expand is like Hold, but keeps the charge so far.
func (c *Conn) Expand(expansion int64) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expansion = expansion
}

// MoveTo charges the connection to another budget from now on.
func (c *Conn) MoveTo(b *Budget) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.account == nil || c.account.budget == b {
		return
	}
	c.account.Close()
	c.openAccount(b)
	c.account.Add(c.charged)
}

// Exempt takes the connection out of its budget for good. Call it once the peer has proven to be a member.
func (c *Conn) Exempt() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.account != nil {
		c.account.Close()
		c.account = nil
	}
}

// Close closes the connection and its account.
func (c *Conn) Close() error {
	c.Exempt()
	return c.abort()
}

// CloseWrite lets net/http deliver a refusal to a client that is still sending.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
