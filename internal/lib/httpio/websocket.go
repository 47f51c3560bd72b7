package httpio

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"

	"cube/api"
)

const (
	// maxTokenMessage is the size limit for the first message. Tokens are shorter than 100 bytes.
	maxTokenMessage = 1 << 10
	// failTimeout is the timeout for sending an error to the client before closing its WebSocket.
	failTimeout = time.Second
)

// WebSocket is a connection from a browser. Browsers can't set headers on a WebSocket, and URLs end up in logs, so the
// token arrives in the first message.
//
// Canceling the context of a read or write closes the connection without telling the client why. Use Fail instead.
type WebSocket struct {
	*websocket.Conn
}

// AcceptWebSocket completes the handshake and returns the token from the first message, which must arrive before the
// wait timeout expires. Cross-origin requests are rejected. If AcceptWebSocket returns an error, a response has already
// been sent. Otherwise, the caller must call Serve.
func AcceptWebSocket(w http.ResponseWriter, r *http.Request,
	wait time.Duration) (s *WebSocket, token string, err error) {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return nil, "", err
	}
	s = &WebSocket{conn}
	s.SetReadLimit(maxTokenMessage)
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	var first SocketLogin
	if err := s.ReadJSON(ctx, &first); err != nil {
		s.Fail(api.Errorf(api.CodeUnauthenticated, `the first message must be {"Token": "..."}`))
		return nil, "", err
	}
	return s, first.Token, nil
}

// SocketLogin is the client's first message on a WebSocket, because browsers can't set an Authorization header.
type SocketLogin struct {
	Token string // required
}

// SocketStatus says why the server closes a WebSocket. Without an error, it says that the request has been accepted.
type SocketStatus struct {
	Error *api.Error `json:",omitempty"`
}

type webSocketKey struct{}

// Serve calls h with the WebSocket's handshake request and closes the WebSocket when h returns. This way, a WebSocket
// goes through the same authentication and authorization as any other request. If h responds with an error, the client
// receives it as a message. The final handler can retrieve the WebSocket with WebSocketFrom.
func (s *WebSocket) Serve(h http.Handler, r *http.Request) {
	defer s.CloseNow()
	w := &errorRecorder{header: http.Header{}}
	h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), webSocketKey{}, s)))
	e := new(api.Error)
	if err := json.Unmarshal(w.body.Bytes(), e); err == nil && e.Code != "" {
		s.Fail(e)
		return
	}
	s.Close(websocket.StatusNormalClosure, "") // An error only means that the connection is already closed.
}

// WebSocketFrom returns the WebSocket that r opened, or an error for the client if r is a plain request. The handler
// must set its own read limit.
func WebSocketFrom(r *http.Request) (*WebSocket, error) {
	if s, ok := r.Context().Value(webSocketKey{}).(*WebSocket); ok {
		return s, nil
	}
	return nil, api.Errorf(api.CodeInvalid, "%.80s requires a WebSocket", r.URL.Path)
}

// ReadJSON decodes the next message into v, with the same strict rules as for a request body. A malformed message is a
// CodeInvalid error.
func (s *WebSocket) ReadJSON(ctx context.Context, v any) error {
	kind, message, err := s.Read(ctx)
	if err != nil {
		return api.Errorf(api.CodeUnavailable, "failed to read from the WebSocket: %w", err)
	}
	if kind != websocket.MessageText {
		return api.Errorf(api.CodeInvalid, "expected a text message, got a binary one")
	}
	// Messages are small. Charges would add up, because the request's account lasts as long as the WebSocket.
	if err := decodeJSON(context.Background(), message, v); err != nil {
		return api.Errorf(api.CodeInvalid, "invalid message: %.200s", strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}

// Fail sends {"Error": ...} and closes the connection. It may be called concurrently with reads and writes.
func (s *WebSocket) Fail(err error) {
	ctx, cancel := context.WithTimeout(context.Background(), failTimeout)
	defer cancel()
	message, _ := json.Marshal(SocketStatus{Error: &api.Error{Code: api.CodeOf(err), Message: err.Error()}})
	if s.Write(ctx, websocket.MessageText, message) != nil {
		s.CloseNow()
		return
	}
	s.Close(websocket.StatusPolicyViolation, string(api.CodeOf(err)))
}

// errorRecorder replaces the http.ResponseWriter after the connection has been upgraded to a WebSocket.
type errorRecorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *errorRecorder) Header() http.Header    { return w.header }
func (w *errorRecorder) WriteHeader(status int) { w.status = status }

func (w *errorRecorder) Write(p []byte) (int, error) {
	if w.status < http.StatusBadRequest {
		return 0, http.ErrHijacked
	}
	return w.body.Write(p)
}
