package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"cube/internal/lib/budget"
)

const (
	// idleReadBytes is the buffer with which a tunnel waits. It borrows a large one when more than that arrives.
	idleReadBytes = 512
	// burstPause is how long it keeps the large buffer without data.
	burstPause = 10 * time.Millisecond
)

// errSwitched tells ReverseProxy to leave a response alone, because its connection has become a tunnel.
var errSwitched = errors.New("switched protocols")

type halfCloser interface{ CloseWrite() error }

// switchedBody is the body of an instance's response with status 101. It only serves to hand over the connection.
type switchedBody struct {
	conn *instanceConn // nil once a tunnel has it
	stop func() bool   // stops watching for the request's cancellation
}

func (b *switchedBody) Read([]byte) (int, error) { return 0, io.EOF }

func (b *switchedBody) Close() error {
	if b.conn != nil {
		b.stop()
		b.conn.close()
	}
	return nil
}

// tunnel joins a client and an instance that have switched protocols. ReverseProxy would keep the request, four
// goroutines and 80 KiB of buffers for that. A small machine must hold thousands of idle WebSockets.
type tunnel struct {
	proxy    *Proxy
	client   *clientConn
	instance net.Conn
	socket   *net.TCPConn // the same, or what is below TLS
	cleanups []func()
	oneEnded atomic.Bool // of the two directions
}

// startTunnel sends the response and relays in the background. If all goes well, it returns errSwitched.
func (x *exchange) startTunnel(res *http.Response, body *switchedBody) error {
	wanted, offered := x.in.Header.Get("Upgrade"), res.Header.Get("Upgrade")
	if !strings.EqualFold(wanted, offered) {
		return fmt.Errorf("the instance switched to the protocol %.40q instead of %.40q", offered, wanted)
	}
	_, buffered, err := http.NewResponseController(x.w).Hijack()
	if err != nil {
		return err
	}
	from := body.conn
	for name, values := range x.w.Header() { // such as the sticky cookie
		res.Header[name] = append(res.Header[name], values...)
	}
	res.Body = nil
	_ = res.Write(buffered) // Flush has the error too.
	res.Body = body
	passBuffered(buffered, from.reader)
	passBuffered(from.stream, buffered.Reader)
	// After these early returns, exchange.finish closes both connections.
	if err := buffered.Flush(); err != nil {
		return errSwitched
	}
	if canceled := !body.stop(); canceled {
		return errSwitched
	}

	t := &tunnel{proxy: x.proxy, client: x.client, instance: from.stream, socket: from.tcp}
	t.cleanups = append(t.cleanups, x.response.backend.Release)
	x.response.backend = nil
	body.conn = nil
	t.closeWhen(x.client.closed)
	if x.unhealthy != nil {
		t.closeWhen(x.unhealthy)
	}
	x.tunnel = t
	return errSwitched
}

// passBuffered writes what a reader has taken from its connection beyond the HTTP message. A failure shows later.
func passBuffered(to io.Writer, from *bufio.Reader) {
	if early, _ := from.Peek(from.Buffered()); len(early) > 0 {
		_, _ = to.Write(early)
	}
}

func (t *tunnel) closeWhen(event context.Context) {
	stop := context.AfterFunc(event, t.abort)
	t.cleanups = append(t.cleanups, func() { stop() })
}

func (t *tunnel) abort() {
	t.client.abort()
	_ = t.socket.Close()
}

// start must be called once the request has ended.
func (t *tunnel) start() {
	t.client.becomeTunnel()
	if t.instance != t.socket {
		t.client.account.Add(upstreamTLS)
	}
	go t.relay(t.client, t.instance)
	go t.relay(t.instance, t.client)
}

// becomeTunnel replaces the charges for net/http, which has let go of the connection.
func (c *clientConn) becomeTunnel() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setHead(0)
	c.account.SetKind(budget.WebSocket)
	c.account.Add(tunnelBytes - connBytes)
	c.account.AddSockets(1)
}

// relay copies data in one direction. The one that finishes last ends the tunnel.
func (t *tunnel) relay(dst, src net.Conn) {
	err := t.copy(dst, src)
	if err != io.EOF {
		t.abort()
	} else if err := dst.(halfCloser).CloseWrite(); err != nil {
		t.abort()
	}
	if !t.oneEnded.Swap(true) {
		return
	}
	for _, cleanup := range t.cleanups {
		cleanup()
	}
	t.abort()
	t.proxy.clients.endUpgrade(t.client)
}

// copy returns io.EOF once src has ended cleanly.
func (t *tunnel) copy(dst, src net.Conn) error {
	small := make([]byte, idleReadBytes)
	for {
		n, err := copyOnce(dst, src, small)
		if err == nil && n == len(small) {
			err = t.copyBurst(dst, src)
		}
		if err != nil {
			return err
		}
	}
}

// copyBurst copies with a large buffer while much data keeps coming. It returns the buffer quickly. Otherwise, a
// message that is sent to all clients would make every tunnel hold a large buffer.
func (t *tunnel) copyBurst(dst, src net.Conn) error {
	large := t.proxy.buffers.Get()
	defer t.proxy.buffers.Put(large)
	t.client.account.Add(copyBufferSize)
	defer t.client.account.Add(-copyBufferSize)
	for {
		_ = src.SetReadDeadline(time.Now().Add(burstPause))
		n, err := copyOnce(dst, src, large)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if n < len(large)/2 { // TLS returns one record at a time, which is half of the buffer.
			return src.SetReadDeadline(time.Time{})
		}
	}
}

func copyOnce(dst io.Writer, src io.Reader, buffer []byte) (int, error) {
	n, err := src.Read(buffer)
	if n > 0 {
		if _, err := dst.Write(buffer[:n]); err != nil {
			return 0, err
		}
	}
	return n, err
}
