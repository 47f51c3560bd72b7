package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"cube/api"
)

// protocolExec is the upgrade protocol for exec connections, which use the framing defined in package attach.
const protocolExec = "cube-exec/1"

// serveExec starts a command and upgrades the connection to stream the command's input and output. Errors that occur
// before the upgrade are returned as regular HTTP responses.
func serveExec(w http.ResponseWriter, r *http.Request,
	open func(context.Context, api.ExecRequest) (io.ReadWriteCloser, error)) {
	var req api.ExecRequest
	if err := readJSON(w, r, &req); err != nil {
		WriteError(w, err)
		return
	}
	if err := req.Check(); err != nil {
		WriteError(w, err)
		return
	}
	if r.Header.Get("Upgrade") != protocolExec {
		WriteError(w, api.Errorf(api.CodeInvalid,
			"this endpoint requires a connection upgrade: send the headers Connection: Upgrade and Upgrade: %s",
			protocolExec))
		return
	}
	stream, err := open(r.Context(), req)
	if err != nil {
		WriteError(w, err)
		return
	}
	upgrade(w, r, protocolExec, stream)
}

// requestExec sends the request that starts a command.
func requestExec(ctx context.Context, h *http.Client, url string, r api.ExecRequest) (*http.Response, error) {
	body, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("failed to encode exec request: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("failed to create exec request: %w", err)
	}
	req.Header = execHeader()
	return h.Do(req)
}

func execHeader() http.Header {
	return http.Header{"Content-Type": {"application/json"}, "Connection": {"Upgrade"}, "Upgrade": {protocolExec}}
}

// upgraded returns the connection from a successful upgrade response, or an error for any other response.
func upgraded(resp *http.Response, from string) (io.ReadWriteCloser, error) {
	if resp.StatusCode == http.StatusSwitchingProtocols {
		stream, ok := resp.Body.(io.ReadWriteCloser)
		if ok && strings.EqualFold(resp.Header.Get("Upgrade"), protocolExec) {
			return stream, nil
		}
		resp.Body.Close()
		return nil, api.Errorf(api.CodeIncompatible, "%s upgraded the connection to %.40q instead of %s", from,
			resp.Header.Get("Upgrade"), protocolExec)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 == 2 {
		return nil, api.Errorf(api.CodeIncompatible, "%s does not support running commands: upgrade the agent", from)
	}
	return nil, responseError(resp, from)
}

// Exec implements api.Allocations.
func (c *Client) Exec(ctx context.Context, id string, r api.ExecRequest) (io.ReadWriteCloser, error) {
	resp, err := requestExec(ctx, c.http, c.base+expand("/v1/allocations/{id}/exec", id), r)
	if err != nil {
		return nil, c.connectionError(ctx, err)
	}
	return upgraded(resp, c.address)
}
