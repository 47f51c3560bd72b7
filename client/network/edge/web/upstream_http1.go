package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"sync/atomic"
	"time"
)

// instanceConn is an HTTP/1.1 connection to an instance. We don't use http.Transport, because it doesn't report whether
// a failed request was sent, retries on its own, and passes each request through two more goroutines.
type instanceConn struct {
	tcp         *net.TCPConn
	stream      net.Conn // tcp, or TLS on top of it
	serverName  string   // "" without TLS
	socket      *socket
	pool        *pool
	limit       io.LimitedReader // wraps stream and feeds reader
	reader      *bufio.Reader
	writer      *bufio.Writer
	respondedAt time.Time   // approximate start of the instance's keep-alive timeout
	signedIn    bool        // see signsIn; the connection never returns to the pool
	owner       *clientConn // the only client that may use it then, if any

	// The fields below describe the current request.
	sent     atomic.Bool  // at least one byte was written
	wroteAll atomic.Bool  // the whole request was written
	waited   atomic.Int64 // number of liveness intervals without progress
}

func newInstanceConn(tcp *net.TCPConn, p *pool) *instanceConn {
	c := &instanceConn{tcp: tcp, stream: tcp, socket: newSocket(tcp), pool: p, limit: io.LimitedReader{R: tcp}}
	c.reader = bufio.NewReader(&c.limit)
	c.writer = bufio.NewWriter(c)
	return c
}

func (c *instanceConn) close() { _ = c.tcp.Close() }

func (c *instanceConn) Write(p []byte) (int, error) {
	n, err := c.stream.Write(p)
	if n > 0 {
		c.sent.Store(true)
		c.waited.Store(0)
	}
	return n, err
}

func (p *pool) sendHTTP1(out *http.Request, x *exchange) (*http.Response, error) {
	c, err := x.connFor(out, p)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(out.Context(), c.close)
	res, err := c.roundTrip(out, x)
	if err != nil {
		stop()
		c.close()
		return nil, err
	}
	if res.StatusCode == http.StatusSwitchingProtocols {
		res.Body = &switchedBody{conn: c, stop: stop}
	} else {
		res.Body = &http1Body{source: res.Body, conn: c, stop: stop, keepAlive: !res.Close}
	}
	return res, nil
}

func (c *instanceConn) roundTrip(out *http.Request, x *exchange) (*http.Response, error) {
	c.sent.Store(false)
	c.wroteAll.Store(false)
	c.limit.N = maxResponseHeaderBytes
	if out.ContentLength < 0 {
		out.TransferEncoding = []string{"chunked"}
	}
	if !fitsSocketBuffer(out) {
		// This goroutine ends when the connection is closed or exchange.finish is called.
		copied := *out
		x.writers.Go(func() {
			err := c.writeRequest(&copied)
			if err != nil && x.body.failure() != nil {
				c.close()
			}
		})
	} else if err := c.writeRequest(out); err != nil && !c.sent.Load() {
		return nil, fmt.Errorf("%w: %w", errNotSent, err)
	}
	err := c.awaitResponse(x)
	switch {
	case err == nil:
		return c.readResponse(out, x.route.timeout())
	case errors.Is(err, errResponseTimeout):
		return nil, err
	default:
		if c.respondedAt.IsZero() && !errors.Is(err, net.ErrClosed) {
			c.pool.backend.Eject() // This indicates a dead container behind docker-proxy.
		}
		return nil, fmt.Errorf("%w: %w", errNoResponse, err)
	}
}

// fitsSocketBuffer reports whether the request is small enough to write without blocking, even if the instance never
// reads it.
func fitsSocketBuffer(r *http.Request) bool {
	size := len(r.RequestURI) + len(r.Host)
	for name, values := range r.Header {
		for _, value := range values {
			size += len(name) + len(value)
		}
	}
	const maxRequestBytes = 8 << 10
	return r.ContentLength >= 0 && r.ContentLength < int64(maxRequestBytes-size)
}

func (c *instanceConn) writeRequest(out *http.Request) error {
	err := out.Write(c.writer)
	if err == nil {
		err = c.writer.Flush()
	}
	c.wroteAll.Store(err == nil)
	return err
}

// readResponse forwards informational responses, such as 103 Early Hints, and returns the final one.
func (c *instanceConn) readResponse(out *http.Request, timeout time.Duration) (*http.Response, error) {
	c.respondedAt = time.Now()
	_ = c.tcp.SetReadDeadline(c.respondedAt.Add(timeout))
	for {
		res, err := http.ReadResponse(c.reader, out)
		if err != nil {
			return nil, fmt.Errorf("invalid response: %.200s", err)
		}
		code := res.StatusCode
		switch {
		case code < 100, code == http.StatusSwitchingProtocols && out.Header["Upgrade"] == nil:
			return nil, fmt.Errorf("invalid response: unexpected status %d", code)
		case code >= 200, code == http.StatusSwitchingProtocols:
			c.limit.N = math.MaxInt64
			return res, c.tcp.SetReadDeadline(time.Time{})
		case code != http.StatusContinue:
			_ = httptrace.ContextClientTrace(out.Context()).Got1xxResponse(code, textproto.MIMEHeader(res.Header))
		}
	}
}

// http1Body is a response body that returns its connection to the pool once it has been fully read.
type http1Body struct {
	source    io.Reader
	conn      *instanceConn // nil once the body is finished
	stop      func() bool   // stops watching for the request's cancellation
	keepAlive bool
}

func (b *http1Body) Read(p []byte) (int, error) {
	c := b.conn
	if c == nil {
		return 0, io.EOF
	}
	n, err := b.source.Read(p)
	if err != io.EOF {
		return n, err
	}
	// Don't reuse a connection with unread bytes, which would become the response to another client's request.
	reusable := b.keepAlive && c.wroteAll.Load() && c.reader.Buffered() == 0
	if reusable && b.stop() {
		b.conn = nil
		c.release()
	}
	return n, err
}

func (b *http1Body) Close() error {
	if b.conn != nil {
		b.stop()
		b.conn.close()
	}
	return nil
}
