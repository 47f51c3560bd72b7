package rest

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"cube/internal/lib/signal"
)

const (
	// headStart is how long a server has to accept a connection before the next one is tried as well.
	headStart = 2 * time.Second
	// probeAfter is how long a server may be silent before it is probed, and how long it has for the probe. A handshake
	// needs neither a leader nor a disk, so a server that is merely busy passes.
	probeAfter = 5 * time.Second
)

var errFrozen = errors.New("the server has stopped responding")

// serverList chooses the server for each new connection. It is safe for concurrent use.
type serverList struct {
	tls       *tls.Config
	servers   []*server
	preferred atomic.Int32 // index of the server to try first
}

type server struct {
	address string
	heard   atomic.Pointer[time.Time] // when it last sent anything; set once it has a connection

	probing  sync.Mutex // lets all waiting requests share a probe, and guards the fields below
	probedAt time.Time
	frozen   bool
}

// serverConn is a connection that knows its server.
type serverConn struct {
	net.Conn
	server *server
}

func (c *serverConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.server.heard.Store(new(time.Now()))
	}
	return n, err
}

func newServerList(config *tls.Config, addresses ...string) *serverList {
	l := &serverList{tls: config}
	for i, address := range addresses {
		if !slices.Contains(addresses[:i], address) {
			l.servers = append(l.servers, &server{address: address})
		}
	}
	return l
}

// dial connects to the first server that answers. If all fail, it returns the error of the first in the list.
func (l *serverList) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var winner atomic.Pointer[serverConn]
	var dials sync.WaitGroup
	failures := make([]error, len(l.servers))
	first := int(l.preferred.Load())
	for i := 0; i < len(l.servers) && ctx.Err() == nil; i++ {
		pos := (first + i) % len(l.servers)
		// The next server is tried when this dial has ended, or after headStart.
		headStartCtx, endHeadStart := context.WithTimeout(ctx, headStart)
		dials.Go(func() {
			defer endHeadStart()
			s := l.servers[pos]
			conn, err := dialTLS(ctx, s.address, l.tls)
			switch {
			case err != nil:
				failures[pos] = err
			case winner.CompareAndSwap(nil, &serverConn{conn, s}):
				s.heard.Store(new(time.Now()))
				l.preferred.CompareAndSwap(int32(first), int32(pos))
				cancel()
			default:
				conn.Close()
			}
		})
		<-headStartCtx.Done()
	}
	dials.Wait()
	if conn := winner.Load(); conn != nil {
		return conn, nil
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return nil, failures[0]
}

// frozen reports whether s leaves a handshake unanswered while another server answers. Silence is not enough,
// because a blocking query is silent too. TCP doesn't help either: the kernel of a frozen server keeps connections
// alive.
func (l *serverList) frozen(s *server) bool {
	s.probing.Lock()
	defer s.probing.Unlock()
	silent := func() bool { return time.Since(*s.heard.Load()) >= probeAfter }
	if silent() && time.Since(s.probedAt) >= probeAfter {
		netErr, isNetErr := errors.AsType[net.Error](l.probe(s))
		timedOut := isNetErr && netErr.Timeout()
		otherAnswers := func(other *server) bool { return other != s && l.probe(other) == nil }
		s.frozen = timedOut && slices.ContainsFunc(l.servers, otherAnswers)
		s.probedAt = time.Now()
	}
	return s.frozen && silent()
}

func (l *serverList) probe(s *server) error {
	ctx, cancel := context.WithTimeout(context.Background(), probeAfter)
	defer cancel()
	conn, err := dialTLS(ctx, s.address, l.tls)
	if err == nil {
		conn.Close()
	}
	return err
}

// failoverTransport leaves a server that is frozen or has no leader, so that the next request goes to another one. It
// doesn't repeat requests.
type failoverTransport struct {
	list *serverList
	next *http.Transport // dials through list
	// pool numbers the current connection pool. net/http keeps one pool for each host, so RoundTrip puts this number
	// into the URL's host. After an increment, no request reuses an old connection, even one that is busy now.
	pool atomic.Int64
}

func (t *failoverTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	var used atomic.Pointer[server]
	trace := &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { used.Store(c.Conn.(*serverConn).server) }}
	pool := t.pool.Load()
	r = r.Clone(httptrace.WithClientTrace(ctx, trace))
	r.URL.Host = "pool" + strconv.FormatInt(pool, 10)
	go func() {
		for signal.Pause(ctx, probeAfter) {
			if s := used.Load(); s != nil && t.list.frozen(s) {
				t.failOverFrom(s, pool)
				// Only cancel a request that can be repeated. Others, such as a restore, may be the reason why the
				// server is so busy.
				if repeatable(r.Method, r.URL.EscapedPath()) {
					cancel(errFrozen)
				}
				return
			}
		}
	}()
	resp, err := t.next.RoundTrip(r)
	if err != nil || resp.StatusCode == http.StatusSwitchingProtocols { // An upgraded connection outlives ctx.
		cancel(nil)
		return resp, err
	}
	if resp.StatusCode == http.StatusServiceUnavailable {
		t.failOverFrom(used.Load(), pool)
	}
	resp.Body = watchedBody{resp.Body, cancel}
	return resp, nil
}

// failOverFrom moves on to the server after s. Of all the requests that fail in one pool, only the first has an
// effect.
func (t *failoverTransport) failOverFrom(s *server, pool int64) {
	if t.pool.CompareAndSwap(pool, pool+1) {
		next := (slices.Index(t.list.servers, s) + 1) % len(t.list.servers)
		t.list.preferred.Store(int32(next))
		t.next.CloseIdleConnections()
	}
}

// watchedBody is a response body. Closing it stops the goroutine that checks whether the server is frozen.
type watchedBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (b watchedBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
