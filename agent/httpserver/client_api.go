package httpserver

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"cube/agent/httpapi"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/budget"
	"cube/internal/lib/httpio"
	"cube/internal/lib/signal"
	"cube/internal/protocol/local"
)

// clientAPI is the HTTP API of a client-only agent. It never makes requests on behalf of users: if it could, root on
// any node would control the cluster. Instead, it tells the CLI where the servers are, and tunnels TLS connections to a
// server without decrypting them.
type clientAPI struct {
	name, node  string
	upstream    Upstream
	diagnostics func(next http.Handler) http.Handler // adds the agent's own metrics and profiles
	reload      http.HandlerFunc
}

// Upstream is a client's connection to the servers.
type Upstream interface {
	Current() (addr string, connected bool) // RPC address of the server that the client is connected to
	Changed() <-chan struct{}               // closed when the connection changes
	Servers() []string                      // RPC addresses of all known servers
	Dial(ctx context.Context, addr string) (net.Conn, error)
	Unaccepted() bool                     // whether the client is showing a join code
	Waiting(ctx context.Context) []string // the instances that wait for a server, each with its reason
}

// RunClientOnly serves the HTTP address and the Unix sockets of an agent without a server until ctx is done.
func RunClientOnly(ctx context.Context, cfg Config, u Upstream) error {
	c := &clientAPI{name: cfg.Name, node: cfg.NodeID, upstream: u, reload: cfg.serveReload,
		diagnostics: func(next http.Handler) http.Handler {
			return withProfiles(cfg.Debug, withMetrics(http.HandlerFunc(cfg.Metrics.ServeAgent), next))
		}}
	listeners := append(slices.Clone(cfg.Sockets), newSplitListener(cfg.Listener, c.tunnel))
	return serveHTTP(ctx, listeners, cfg.publish(c), cfg.Logger)
}

func (c *clientAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	peer, isLocal := localPeerFrom(r.Context())
	switch {
	case isHealthCheck(r):
		_, connected := c.upstream.Current()
		w.Header().Set(rest.HeaderClientOnly, "true")
		httpapi.WriteHealthStatus(w, connected)
	case isLocal && r.URL.Path == rest.PathLocalAgent:
		c.describe(w, r)
	case isLocal && isReload(r):
		c.serveReload(w, r, peer)
	case isLocal && local.IsOwner(peer.uid):
		ctx := api.WithCaller(r.Context(), api.Caller{Name: peer.name(), Owner: true})
		c.diagnostics(http.HandlerFunc(c.refuse)).ServeHTTP(w, r.WithContext(ctx))
	default:
		c.refuse(w, r)
	}
}

// serveReload only accepts requests from the agent's owner, because a client doesn't know the cluster's grants.
func (c *clientAPI) serveReload(w http.ResponseWriter, r *http.Request, peer localPeer) {
	if !local.IsOwner(peer.uid) {
		httpio.WriteError(w, api.Errorf(api.CodeForbidden, "only root and the agent's own user can reload a client"))
		return
	}
	c.reload(w, r.WithContext(api.WithCaller(r.Context(), api.Caller{Name: peer.name(), Owner: true})))
}

func (c *clientAPI) refuse(w http.ResponseWriter, _ *http.Request) {
	writeUnauthenticated(w, api.Errorf(api.CodeUnauthenticated,
		"this agent is a client and cannot authenticate users: use https:// or send the request to a server"))
}

func (c *clientAPI) describe(w http.ResponseWriter, r *http.Request) {
	addr, err := c.waitForServer(r.Context())
	if err != nil {
		httpio.WriteError(w, c.withWaiting(r.Context(), err))
		return
	}
	others := slices.DeleteFunc(c.upstream.Servers(), func(s string) bool { return s == addr })
	httpio.WriteJSON(w, http.StatusOK, rest.LocalAgent{Name: c.name, Node: c.node,
		Servers: append([]string{addr}, others...)})
}

// maxNamedWaiting keeps the error readable.
const maxNamedWaiting = 5

// withWaiting adds the instances that wait for a server to err. Only the agent's owner may see their names.
func (c *clientAPI) withWaiting(ctx context.Context, err error) error {
	if peer, isLocal := localPeerFrom(ctx); !isLocal || !local.IsOwner(peer.uid) {
		return err
	}
	if c.upstream.Unaccepted() {
		return err
	}
	waiting := c.upstream.Waiting(ctx)
	if len(waiting) == 0 {
		return err
	}
	if more := len(waiting) - maxNamedWaiting; more > 0 {
		waiting = append(waiting[:maxNamedWaiting], fmt.Sprintf("and %d more in the agent's log", more))
	}
	return api.Errorf(api.CodeUnavailable, "this client has not reached a server since it started. Check that one is running and that -join points to it. Waiting for a server: %s", strings.Join(waiting, ", "))
}

// tunnelBytes is the memory that a tunnel holds until much data has passed. This agent never learns who the caller is,
// so it charges the connection.
const tunnelBytes = 80 << 10

// tunnel proxies conn to the client's current server until either side closes the connection. It always returns nil
// because it takes ownership of conn.
func (c *clientAPI) tunnel(ctx context.Context, conn net.Conn) net.Conn {
	addr, err := c.waitForServer(ctx)
	if err != nil {
		return nil
	}
	if upstream, err := c.upstream.Dial(ctx, addr); err == nil {
		budget.Of(conn).Hold(tunnelBytes, 0)
		httpio.Splice(ctx, conn, upstream)
	}
	return nil
}

// waitForServer returns the address of the client's server. It waits long enough for the client to fail over.
func (c *clientAPI) waitForServer(ctx context.Context) (addr string, err error) {
	if c.upstream.Unaccepted() {
		return "", api.Errorf(api.CodeUnavailable, "this client is waiting to be accepted: on a server, run 'cube node accept' with the code from the agent's output")
	}
	found := signal.Retry(ctx, replica.LeaderWait, c.upstream.Changed, func() (connected, attempted bool) {
		addr, connected = c.upstream.Current()
		return connected, connected
	})
	if found {
		return addr, nil
	}
	known := c.upstream.Servers()
	if len(known) == 0 {
		return "", api.Errorf(api.CodeUnavailable,
			"no known servers: check that a server is running and that -join points to it")
	}
	return "", api.Errorf(api.CodeUnavailable, "this client is not connected to a server. Retrying: %s",
		strings.Join(known, ", "))
}
