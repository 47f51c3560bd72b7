package rest

import (
	"context"
	"net/http"
	"time"

	"cube/internal/protocol/identity"
)

// LocalUI returns the loopback address of the given cluster's web UI, or "" if no server on this machine serves the UI.
// The address comes from a trusted socket, so the port can't belong to another user.
func (c *Client) LocalUI(ctx context.Context, cluster string) string {
	if c.dialer.host == "" { // A socket specified by path may lead to another machine or network namespace.
		return ""
	}
	conn, err := (&dialer{host: c.dialer.host}).dialLocal(ctx)
	if err != nil {
		return ""
	}
	defer conn.Close()
	if agent, err := ReadLocalAgent(conn); err == nil && agent.Cluster == cluster {
		return agent.UI
	}
	return ""
}

// TLSAddress returns the host:port to which the client sends its token, or "" if it has no token.
func (c *Client) TLSAddress() string {
	if c.dialer.tls == nil {
		return ""
	}
	return c.dialer.host
}

// NewServerTransport returns a transport for forwarding browser requests. It ignores the host in the request's http://
// URL and connects over TLS to the first available server that matches the given root CA pin. The transport adds no
// credentials. It never uses a Unix socket, because the server would authenticate the request as the local user.
// servers must not be empty.
func NewServerTransport(pin string, servers []string) *http.Transport {
	list := newServerList(identity.ClientTLS(pin, nil), servers...)
	return &http.Transport{DialContext: list.dial, DisableCompression: true, MaxIdleConnsPerHost: 16,
		IdleConnTimeout: 90 * time.Second}
}
