package httpio

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"

	"cube/api"
	"cube/api/attach"
)

// ProtocolExec is the upgrade protocol for exec connections, which use the framing defined in package attach.
const ProtocolExec = "cube-exec/1"

// ServeExec starts a command and upgrades the connection to stream the command's input and output. Errors that occur
// before the upgrade are returned as regular HTTP responses.
func ServeExec(w http.ResponseWriter, r *http.Request,
	open func(context.Context, api.ExecRequest) (io.ReadWriteCloser, error)) {
	var req api.ExecRequest
	if err := ReadJSON(w, r, &req); err != nil {
		WriteError(w, err)
		return
	}
	if err := req.Check(); err != nil {
		WriteError(w, err)
		return
	}
	if r.Header.Get("Upgrade") != ProtocolExec {
		WriteError(w, api.Errorf(api.CodeInvalid,
			"this endpoint requires a connection upgrade: send the headers Connection: Upgrade and Upgrade: %s",
			ProtocolExec))
		return
	}
	stream, err := open(r.Context(), req)
	if err != nil {
		WriteError(w, err)
		return
	}
	Upgrade(w, r, ProtocolExec, stream)
}

// RequestExec sends the request that starts a command.
func RequestExec(ctx context.Context, h *http.Client, url string, r api.ExecRequest) (*http.Response, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("failed to encode exec request: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("failed to create exec request: %w", err)
	}
	req.Header = ExecHeader()
	return h.Do(req)
}

// ExecHeader returns the headers of a request that starts a command.
func ExecHeader() http.Header {
	return http.Header{"Content-Type": {"application/json"}, "Connection": {"Upgrade"}, "Upgrade": {ProtocolExec}}
}

// Upgraded returns the connection from a successful upgrade response, or an error for any other response.
func Upgraded(resp *http.Response, from string) (io.ReadWriteCloser, error) {
	if resp.StatusCode == http.StatusSwitchingProtocols {
		stream, ok := resp.Body.(io.ReadWriteCloser)
		if ok && strings.EqualFold(resp.Header.Get("Upgrade"), ProtocolExec) {
			return stream, nil
		}
		resp.Body.Close()
		return nil, api.Errorf(api.CodeIncompatible, "%s upgraded the connection to %.40q instead of %s", from,
			resp.Header.Get("Upgrade"), ProtocolExec)
	}
	defer resp.Body.Close()
	return nil, ResponseError(resp, from)
}

// maxExecIdle limits how long an idle browser tab can keep a shell open. Keepalives don't count as activity,
// because the page sends them automatically.
const maxExecIdle = 30 * time.Minute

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
