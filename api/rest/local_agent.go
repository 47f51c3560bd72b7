package rest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/protocol/local"
)

// PathLocalAgent is the endpoint that returns a LocalAgent. It is only served on an agent's Unix socket.
const PathLocalAgent = "/v1/agent"

// greetingTimeout is the timeout for the first exchange on a new connection. It is generous because an agent opens its
// sockets before it loads its state.
const greetingTimeout = 2 * time.Minute

// LocalAgent describes the agent behind a Unix socket.
type LocalAgent struct {
	Name    string
	Node    string `json:",omitempty"` // "" if the agent doesn't run a client
	Cluster string `json:",omitempty"` // cluster ID; only set by servers
	UI      string `json:",omitempty"` // host:port of the web UI; only set by servers that serve it on loopback
	// Servers is only set by client-only agents, which don't serve the API themselves. It contains RPC addresses,
	// starting with the server that the client is connected to.
	Servers []string `json:",omitempty"`
}

// ReadLocalAgent asks the agent at the other end of conn to describe itself. conn can be reused afterward.
func ReadLocalAgent(conn net.Conn) (a LocalAgent, err error) {
	_ = conn.SetDeadline(time.Now().Add(greetingTimeout)) // This only fails if conn is closed.
	defer conn.SetDeadline(time.Time{})
	resp, err := getOnce(conn, PathLocalAgent)
	if err != nil {
		return a, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return a, httpio.ResponseError(resp, conn.RemoteAddr().String())
	}
	err = json.NewDecoder(resp.Body).Decode(&a)
	return a, err
}

// LocalCluster reports whether a client for address would reach a server on this machine, and returns its cluster ID.
func LocalCluster(ctx context.Context, address string) (id string, isLocal bool) {
	c, err := NewClient(address)
	if err != nil {
		return "", false
	}
	conn, err := c.dialer.dialLocal(ctx)
	if err != nil {
		return "", false
	}
	defer conn.Close()
	agent, _ := ReadLocalAgent(conn) // The server is local even if it doesn't respond.
	return agent.Cluster, true
}

// getOnce sends a GET request over conn. The response must be small.
func getOnce(conn net.Conn, path string) (*http.Response, error) {
	if _, err := io.WriteString(conn, "GET "+path+" HTTP/1.1\r\nHost: cube\r\n\r\n"); err != nil {
		return nil, err
	}
	return http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 64<<10)), nil)
}

// ReloadResult is the response body for POST /v1/agent/reload. The lists contain configuration keys such as
// client.meta.
type ReloadResult struct {
	Agent        string   // the agent's name
	Reloaded     []string // keys that have changed since the last reload and are now in effect
	NeedsRestart []string // keys that have changed since the agent started and are not in effect
	NoFiles      bool     `json:",omitempty"` // the agent has read no configuration file
}

// LocalRole asks the agent at the client's address whether it runs a server. Unlike other requests, this one never
// leaves the machine, and succeeds even if the agent has no connection to its cluster. It returns CodeNotFound if the
// agent has no socket on this machine.
func (c *Client) LocalRole(ctx context.Context) (api.Role, error) {
	conn, err := c.connectToAgent(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	resp, err := getOnce(conn, "/v1/health")
	if err != nil {
		return "", c.connectionError(ctx, err)
	}
	defer resp.Body.Close()
	if resp.Header.Get(HeaderClientOnly) != "" {
		return api.RoleClient, nil
	}
	return api.RoleServer, nil
}

func (c *Client) connectToAgent(ctx context.Context) (net.Conn, error) {
	conn, err := c.dialer.dialAgent(ctx)
	if errors.Is(err, local.ErrNoSocket) {
		return nil, api.Errorf(api.CodeNotFound, "no agent is running at %s on this machine. If the agent uses a different HTTP address, set -address or CUBE_ADDR", c.address)
	}
	if err != nil {
		return nil, c.connectionError(ctx, err)
	}
	return conn, nil
}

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
		return result, httpio.ResponseError(resp, c.address)
	}
	err = json.NewDecoder(resp.Body).Decode(&result)
	return result, err
}
