package session

import (
	"context"
	"net"
	"net/http"
	"time"

	"cube/api"
)

const (
	// idleStreams is the number of idle streams kept open for reuse.
	idleStreams = 2
	// idleTimeout is how long the client keeps idle streams open. The server's timeout is longer, so that it never
	// closes a stream that the client is about to reuse.
	idleTimeout      = 90 * time.Second
	serveIdleTimeout = 2 * idleTimeout
)

// transport sends HTTP requests over a session's streams.
type transport struct {
	s    *Session
	pool *http.Transport
}

func newTransport(s *Session) http.RoundTripper {
	return &transport{s: s, pool: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			mux, err := s.streams.open()
			if err != nil {
				return nil, err
			}
			return mux.Open()
		},
		DisableCompression:  true,
		MaxIdleConns:        idleStreams,
		MaxIdleConnsPerHost: idleStreams,
		IdleConnTimeout:     idleTimeout,
	}}
}

// Transport returns a RoundTripper that sends HTTP requests to the peer, which must be running Serve. The URL's host is
// ignored. If the session ends, requests fail immediately with CodeUnavailable. Canceling a request also cancels the
// remote handler's context.
func (s *Session) Transport() http.RoundTripper {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.http == nil {
		s.http = newTransport(s)
	}
	return s.http
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := t.s.Err(); err != nil {
		if req.Body != nil {
			req.Body.Close() // required by http.RoundTripper
		}
		return nil, err
	}
	resp, err := t.pool.RoundTrip(req)
	if err != nil && req.Context().Err() == nil {
		if sessionErr := t.s.Err(); sessionErr != nil {
			return nil, sessionErr
		}
		return nil, api.Errorf(api.CodeUnavailable, "%s %s request to %s failed: %w", req.Method,
			req.URL.Path, t.s.RemoteAddr(), err)
	}
	return resp, err
}
