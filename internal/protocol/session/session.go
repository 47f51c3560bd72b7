package session

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
)

// Session is an RPC connection between two agents. Either side can make requests (see Call and Transport). All methods
// are safe for concurrent use.
type Session struct {
	peer    Hello
	conn    net.Conn
	out     *frameWriter
	started time.Time
	done    chan struct{} // closed when the session has ended

	lastRead, lastWrite atomic.Int64 // nanoseconds since the connection was opened

	outgoing  outgoingCalls
	incoming  incomingCalls
	calls     sync.WaitGroup // This WaitGroup tracks the goroutines that handle calls and pings.
	callBytes atomic.Int64   // see Handler.MaxCallBytes
	pongs     atomic.Int32   // number of pongs waiting to be written
	keepalive keepalive
	streams   streams

	mu     sync.Mutex        // guards the fields below
	http   http.RoundTripper // nil until first use
	timer  *time.Timer       // timer triggers checkKeepalive. It is nil until Serve is called.
	reason error             // why the session ended
	closed bool              // true if Close was called
}

// Handler handles requests from the peer. All fields are optional.
type Handler struct {
	Call CallFunc
	HTTP http.Handler
	// MaxCallBytes limits the memory held by unanswered calls. If the peer exceeds it, the session ends.
	MaxCallBytes int64
	// PingInterval returns how long the session can be idle before the accepting side sends a ping. It is called for
	// each ping, and the result is clamped to between 1 and 15 seconds. The default is 1 second.
	PingInterval func() time.Duration
	// GiveUp is called every few seconds while the peer's machine is up but its agent doesn't respond. If it returns
	// true, the session ends. Otherwise, the agent gets half a minute.
	GiveUp func() bool
}

func (s *Session) now() time.Duration { return time.Since(s.started) }

// Serve reads from the connection, handles requests and sends pings until the session ends or ctx is canceled. It waits
// for all handlers and returns the reason why the session ended. Request contexts carry the peer's identity (see From)
// and are canceled with the session. Call Serve exactly once, right after opening the session.
func (s *Session) Serve(ctx context.Context, h Handler) error {
	ctx = context.WithValue(ctx, connKey{}, s.conn)
	base, cancel := context.WithCancel(context.WithValue(ctx, peerKey{}, s.peer))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { s.Close() })
	defer stop()
	if h.Call == nil {
		h.Call = noCalls
	}
	if h.HTTP == nil {
		h.HTTP = http.NotFoundHandler()
	}
	if h.PingInterval == nil {
		h.PingInterval = func() time.Duration { return minPingInterval }
	}
	s.streams.serve(base, h.HTTP)
	s.startKeepalive(h)
	s.end(s.read(base, h))
	cancel()
	s.calls.Wait()
	s.streams.wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return s.Err()
}

// read processes frames until the connection closes or an invalid frame arrives. It returns the error that ended the
// loop.
func (s *Session) read(base context.Context, h Handler) error {
	in := newFrameReader(timedReader{s})
	for {
		kind, number, body, err := in.next()
		if err != nil {
			return err
		}
		switch kind {
		case frameCall:
			err = s.handleCall(base, h, number, body)
		case frameResponse, frameError:
			s.handleResponse(kind, number, body)
		case frameCancel:
			s.incoming.cancel(number)
		case framePing:
			if len(body) >= 4 {
				s.keepalive.setInterval(time.Duration(binary.BigEndian.Uint32(body)) * time.Millisecond)
			}
			// Never write from the read loop. If both sides blocked in a write, neither would read and they would
			// deadlock.
			s.pong()
		case framePong:
		case frameMux:
			err = s.streams.deliver(body)
		default:
			err = fmt.Errorf("%w: unknown frame type %d", errProtocol, kind)
		}
		if err != nil {
			return err
		}
	}
}

// timedReader reads from the connection and records when data arrives.
type timedReader struct{ *Session }

func (c timedReader) Read(b []byte) (int, error) {
	n, err := c.conn.Read(b)
	if n > 0 {
		c.lastRead.Store(int64(c.now()))
	}
	return n, err
}

// write sends a frame. An error ends the session.
func (s *Session) write(f []byte) error {
	if err := s.out.write(f); err != nil {
		s.end(err)
		return err
	}
	return nil
}

// Heard returns the time at which data was last received, or the session's start time if nothing has been received yet.
func (s *Session) Heard() time.Time { return s.started.Add(time.Duration(s.lastRead.Load())) }

// Peer returns the peer's identity. On the accepting side, this is the Hello that was received. On the dialing side,
// Sender is the ID of the server that was dialed.
func (s *Session) Peer() Hello { return s.peer }

// RemoteAddr returns the address of the peer.
func (s *Session) RemoteAddr() net.Addr { return s.conn.RemoteAddr() }

// Done returns a channel that is closed when the session has ended.
func (s *Session) Done() <-chan struct{} { return s.done }

func (s *Session) ended() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// Err returns nil while the session is open. Afterwards, it returns an *api.Error with CodeUnavailable that explains
// why the session ended.
func (s *Session) Err() error {
	if !s.ended() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	peer, why := s.conn.RemoteAddr(), s.reason
	switch {
	case s.closed:
		return api.Errorf(api.CodeUnavailable, "the connection to %s was closed", peer)
	case errors.Is(why, io.EOF):
		return api.Errorf(api.CodeUnavailable, "%s closed the connection", peer)
	case errors.Is(why, errPingTimeout):
		return api.Errorf(api.CodeUnavailable, "no response from %s", peer)
	case !errors.Is(why, net.ErrClosed):
		return api.Errorf(api.CodeUnavailable, "the connection to %s failed: %w", peer, why)
	}
	return api.Errorf(api.CodeUnavailable, "the connection to %s failed", peer)
}

// end closes the session with the given reason. It does nothing if the session is already closed.
func (s *Session) end(why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finish(why, false)
}

func (s *Session) finish(why error, closed bool) {
	if s.reason != nil {
		return
	}
	s.reason, s.closed = why, closed
	if s.timer != nil {
		s.timer.Stop()
	}
	close(s.done)
	s.conn.Close() // Close only fails if the connection is already closed.
}

// Close closes the session. Requests in flight fail on both sides. It is safe to call Close more than once.
func (s *Session) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finish(net.ErrClosed, true)
	return nil
}
