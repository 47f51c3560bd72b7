package rest

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
)

// ReloadResult is the response body for POST /v1/agent/reload. The lists contain configuration keys such as
// client.meta.
type ReloadResult struct {
	Agent        string   // the agent's name
	Reloaded     []string // keys that have changed since the last reload and are now in effect
	NeedsRestart []string // keys that have changed since the agent started and are not in effect
}

// WriteReloadResult responds to a request for RouteReload.
func WriteReloadResult(w http.ResponseWriter, r ReloadResult) { writeJSON(w, http.StatusOK, r) }

// ReloadAgent tells the agent at the client's address to reload its configuration. Like LocalRole, it only uses the
// agent's Unix socket. It returns CodeInvalid if the configuration is invalid, in which case nothing has changed.
func (c *Client) ReloadAgent(ctx context.Context) (result ReloadResult, err error) {
	conn, err := c.connectToAgent(ctx)
	if err != nil {
		return result, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	request := "POST /v1/agent/reload HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n"
	if _, err := io.WriteString(conn, request); err != nil {
		return result, c.connectionError(ctx, err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return result, c.connectionError(ctx, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return result, responseError(resp, c.address)
	}
	err = json.NewDecoder(resp.Body).Decode(&result)
	return result, err
}
