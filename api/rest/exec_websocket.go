package rest

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"

	"github.com/coder/websocket"
	"github.com/go-chi/chi/v5"

	"cube/api"
	"cube/api/attach"
)

const (
	// maxExecIdle limits how long an idle browser tab can keep a shell open. Keepalives don't count as activity,
	// because the page sends them automatically.
	maxExecIdle = 30 * time.Minute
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
			WriteError(w, err)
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
	s, err := WebSocketFrom(r)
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
	exec.Header = execHeader()
	exec.Body = io.NopCloser(bytes.NewReader(body))
	exec.ContentLength = int64(len(body))
	return exec, nil
}

// relayExec tells the client that the command has started, and then copies frames in both directions.
func (s *WebSocket) relayExec(ctx context.Context, command io.ReadWriteCloser) {
	if s.Write(ctx, websocket.MessageText, []byte("{}")) != nil {
		command.Close()
		return // the client has disconnected
	}
	// The socket must outlive ctx, so that the client learns why the command was stopped.
	client := websocket.NetConn(context.WithoutCancel(ctx), s.Conn, websocket.MessageBinary)
	attach.Relay(ctx, client, command, maxExecIdle, func(reason error) {
		if reason != nil {
			s.Fail(reason)
		}
		client.Close()
	})
}
