package session

import (
	"context"
	"net"
	"net/http"
	"time"

	"cube/api"
)

const (
	// idleStreams is how many idle streams are kept for later requests.
	idleStreams = 2
	// idleTimeout closes idle streams. The serving side waits longer, so that it does not close a stream on which a
	// request is just arriving.
	idleTimeout      = 90 * time.Second
	serveIdleTimeout = 2 * idleTimeout
	// headerTimeout limits the time for the header of a request. Bodies and responses have no limit, because logs and
	// long polls can take a long time.
	headerTimeout = 10 * time.Second
	// backlog is how many new streams can wait for the other side.
	backlog = 64
	// maxMuxChunk is the maximum size of a yamux data frame. It is small, so that calls do not wait long behind it.
	maxMuxChunk = 32 << 10
)

// transport sends requests on the streams of a session.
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

// Transport sends HTTP requests to the other side, where Serve must be running. The host in the URL does not matter. If
// the session ends, requests fail immediately with CodeUnavailable. If a request is canceled, so is the context of its
// handler.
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
		return nil, api.Errorf(api.CodeUnavailable, "%s %s over the session with %s failed: %w", req.Method,
			req.URL.Path, t.s.RemoteAddr(), err)
	}
	return resp, err
}
