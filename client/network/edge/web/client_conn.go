package web

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/mholt/acmez/v3"

	"cube/internal/lib/budget"
)

const http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// clientConn is a visitor's connection. It terminates TLS itself, so it sees each byte before net/http does. Only here
// can a request be charged to the budget before net/http expands it in memory. This also covers requests that never
// reach a handler.
type clientConn struct {
	net.Conn                // decrypted
	socket        net.Conn  // the same, or what is below TLS
	encrypted     *tls.Conn // nil on the plain port
	log           *limitedLog
	account       *budget.Account
	closed        context.Context // the parent of its requests' contexts
	cancel        context.CancelFunc
	frames        atomic.Pointer[frameMeter] // nil unless it speaks HTTP/2
	keepAlive     time.Duration
	idleTimer     *time.Timer
	paidForSignIn sync.Once
	signedIn      atomic.Pointer[instanceConn] // idle, and only for this client; see signsIn

	// Only Read changes the fields below.
	handshaken bool
	failure    error  // of the handshake
	serverName string // that the client asked for in the handshake
	preface    string // what an HTTP/2 client would send next; "" once the protocol is known

	mu       sync.Mutex // guards the fields below
	head     int64      // charged for the head of the current HTTP/1 request
	lastRead int64      // the cost of the latest read, which may include the start of the next request
	hasHead  bool       // the head is complete
	serving  int        // requests that wait for an instance or a gateway

	// The fields below are guarded by clientConns.mu.
	state       http.ConnState
	idleSince   time.Time
	resets      int
	resetsSince time.Time
}

type clientConnKey struct{}

func clientOf(r *http.Request) *clientConn { return r.Context().Value(clientConnKey{}).(*clientConn) }

// clientListener returns a *clientConn for each connection.
type clientListener struct {
	net.Listener
	tls *tls.Config // nil on the plain port
}

func (l clientListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	limitUnsent(socket)
	c := &clientConn{Conn: socket, socket: socket, preface: http2Preface}
	if l.tls != nil {
		c.encrypted = tls.Server(&recordMeter{Conn: socket, client: c}, l.tls)
		c.Conn = c.encrypted
	}
	return c, nil
}

func (c *clientConn) Read(p []byte) (int, error) {
	c.account.Pace(c.closed)
	if c.encrypted != nil && !c.handshaken {
		c.handshaken = true
		c.failure = c.handshake()
	}
	if c.failure != nil || c.closed.Err() != nil { // TLS may still have requests in its buffer.
		return 0, io.EOF
	}
	n, err := c.Conn.Read(p)
	if c.encrypted != nil && n > 0 {
		c.encrypted.NetConn().(*recordMeter).undelivered = 0
	}
	if frames := c.frames.Load(); frames != nil {
		return n, cmp.Or(frames.receive(p[:n]), err)
	}
	c.findPreface(p[:n])
	c.chargeHead(p[:n])
	return n, err
}

// handshake relies on the read deadline that net/http has set for the first request.
func (c *clientConn) handshake() error {
	c.account.Add(handshakeBytes)
	defer c.account.Add(tlsBytes - handshakeBytes)
	_ = c.SetWriteDeadline(time.Now().Add(headerTimeout))
	err := c.encrypted.Handshake()
	if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && record.Conn != nil {
		_, _ = io.WriteString(c.socket, "HTTP/1.0 400 Bad Request\r\n\r\nThis port only serves HTTPS.\n")
	}
	if err != nil {
		c.log.log(hclog.Debug, "TLS handshake failed", "client", c.RemoteAddr(), "error", err)
		return err
	}
	state := c.encrypted.ConnectionState()
	if state.NegotiatedProtocol == acmez.ACMETLS1Protocol { // The handshake was all that the CA wanted.
		return io.EOF
	}
	c.serverName = state.ServerName
	_ = c.SetWriteDeadline(time.Time{})
	return c.SetReadDeadline(time.Now().Add(headerTimeout))
}

// findPreface relies on net/http, which reads no further than the preface until it knows the protocol.
func (c *clientConn) findPreface(data []byte) {
	if c.preface == "" {
		return
	}
	rest, matches := strings.CutPrefix(c.preface, string(data))
	if !matches {
		c.preface = ""
		return
	}
	c.preface = rest
	if rest == "" {
		c.account.Add(http2Bytes)
		c.frames.Store(newFrameMeter(c.account))
	}
}

// chargeHead charges the memory that net/http needs to parse data, if data is a part of an HTTP/1 request's head.
func (c *clientConn) chargeHead(data []byte) {
	const readAhead = 4 << 10 // Larger reads are for a body, and bypass net/http's buffer.
	if len(data) == 0 {
		return
	}
	var cost int64
	if len(data) <= readAhead {
		cost = int64(2*len(data) + budget.FieldBytes*bytes.Count(data, []byte("\n")))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRead = cost
	if !c.hasHead {
		c.setHead(c.head + cost)
	}
}

// beginHTTP1 replaces the estimate for a request's head. net/http keeps it until it has skipped the body.
func (c *clientConn) beginHTTP1(r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasHead = true
	c.setHead(budget.HeaderBytes(r))
}

// endHTTP1 is called when net/http starts to wait for the next request.
func (c *clientConn) endHTTP1() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasHead = false
	c.setHead(c.lastRead)
}

// setHead needs c.mu.
func (c *clientConn) setHead(bytes int64) {
	c.account.Add(bytes - c.head)
	c.head = bytes
}

// countServing adds n to the requests that need a connection to an instance or a gateway.
func (c *clientConn) countServing(n int) {
	c.account.AddSockets(int64(n))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.serving == 0 {
		c.account.SetKind(budget.Request)
	}
	c.serving += n
	if c.serving == 0 {
		c.account.SetKind(budget.Waiting)
	}
}

func (c *clientConn) Write(p []byte) (int, error) {
	if frames := c.frames.Load(); frames != nil {
		frames.beginWrite()
		defer frames.endWrite(p)
	}
	return c.Conn.Write(p)
}

// CloseWrite ends the sending half, if the connection has halves.
func (c *clientConn) CloseWrite() error {
	if half, ok := c.Conn.(halfCloser); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// hangUp closes an idle connection whose context is done. It tells an HTTP/2 client which requests it may send again.
func (c *clientConn) hangUp() {
	defer time.AfterFunc(headerTimeout, c.abort).Stop()
	if frames := c.frames.Load(); frames != nil {
		_, _ = c.Conn.Write(goAway(frames.lastStream()))
	}
	_ = c.Close()
}

// shed is like abort, but also frees what the kernel has queued for a client that doesn't read.
func (c *clientConn) shed() {
	if tcp := tcpOf(c.socket); tcp != nil {
		_ = tcp.SetLinger(0)
	}
	c.abort()
}

// abort closes the connection and cancels its requests. It sends no TLS alert, which could block.
func (c *clientConn) abort() {
	c.cancel()
	_ = c.socket.Close()
}

// recordMeter is below TLS, and charges its buffers. They grow to the largest record or handshake message, and stay so.
type recordMeter struct {
	net.Conn
	client      *clientConn
	undelivered int // received since TLS last returned data
	largest     int
}

func (m *recordMeter) Read(p []byte) (int, error) {
	const recordBytes = 20 << 10 // Anything longer is a handshake message, which is copied to a second buffer.
	if size := m.undelivered + len(p) + max(0, m.undelivered-recordBytes); size > m.largest {
		m.client.account.Add(int64(size - m.largest))
		m.largest = size
	}
	n, err := m.Conn.Read(p)
	m.undelivered += n
	return n, err
}
