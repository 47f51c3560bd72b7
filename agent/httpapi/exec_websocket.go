package httpapi

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"cube/api"
	"cube/internal/lib/httpio"
)

// IsWebSocket reports whether r opens a WebSocket on a route that supports it.
func IsWebSocket(r *http.Request) bool {
	if r.Method != http.MethodGet || !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return false
	}
	return slices.ContainsFunc([]Route{RouteWatch, RouteExecWebSocket}, func(route Route) bool {
		pattern := strings.Replace(strings.TrimPrefix(route.Pattern, "GET "), "{id}", "*", 1)
		matches, _ := path.Match(pattern, r.URL.EscapedPath()) // The patterns are valid.
		return matches
	})
}

const (
	// Browsers send the exec request right after the token, so this timeout can be short.
	execRequestTimeout = 10 * time.Second
	maxExecRequest     = 64 << 10
)

// WithExecWebSocket serves RouteExecWebSocket and passes all other requests to routes. It turns the WebSocket into a
// regular exec request, so the access checks, the audit entry and forwarding to the leader are the same for both.
func WithExecWebSocket(a Authority, routes http.Handler) http.Handler {
	r := &router{mux: chi.NewRouter(), authority: a}
	r.add(RouteExecWebSocket, func(w http.ResponseWriter, r *http.Request) {
		exec, err := readExecRequest(r)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		routes.ServeHTTP(w, exec)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if r.mux.Match(chi.NewRouteContext(), req.Method, req.URL.EscapedPath()) {
			r.mux.ServeHTTP(w, req)
			return
		}
		routes.ServeHTTP(w, req)
	})
}

// readExecRequest returns a POST request whose body is the next message on r's WebSocket.
func readExecRequest(r *http.Request) (*http.Request, error) {
	s, err := httpio.WebSocketFrom(r)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), execRequestTimeout)
	defer cancel()
	s.SetReadLimit(maxExecRequest)
	_, body, err := s.Read(ctx)
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "failed to read the exec request: %w", err)
	}
	exec := r.Clone(r.Context())
	exec.Method = http.MethodPost
	exec.Header = httpio.ExecHeader()
	exec.Body = io.NopCloser(bytes.NewReader(body))
	exec.ContentLength = int64(len(body))
	return exec, nil
}
