package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/rest"
	"cube/internal/session"
)

const (
	headerTimeout = 5 * time.Second // timeout for reading request headers
	// Timeout for reading a request body; for snapshot uploads, it resets after each read.
	bodyTimeout    = 60 * time.Second
	maxPostBytes   = 4 << 20 // upper limit for POST bodies; routes can set lower limits
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 64 << 10
)

// serveHTTP serves the HTTP API on l until ctx is done, then waits up to one second for in-flight requests to finish.
func serveHTTP(ctx context.Context, l net.Listener, h http.Handler, logger hclog.Logger) error {
	s := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
		BaseContext:       func(net.Listener) context.Context { return ctx },
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	select {
	case err := <-ended:
		return fmt.Errorf("failed to serve HTTP on %s: %w", l.Addr(), err)
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if err := s.Shutdown(grace); err != nil {
		s.Close() // Graceful shutdown failed, so forcibly close the remaining connections.
	}
	if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("failed to serve HTTP on %s: %w", l.Addr(), err)
	}
	return nil
}

// apiHandler returns the handler for this agent's HTTP API. Servers handle requests locally or forward them to the
// leader. Client-only agents forward them to a server.
func (a *Agent) apiHandler() http.Handler {
	node := ""
	if a.client != nil {
		node = a.client.NodeID()
	}
	if a.server != nil {
		httpAPI, _ := serverHandlers(a.server, a.metrics(), a.logger.Named("http"))
		return restrictAccess(withProfiles(a.cfg.Debug, withNode(node, httpAPI)), a.http.Addr(), a.cfg.Name)
	}
	p := &proxy{changed: a.client.CurrentChanged, servers: a.servers, current: func() (http.RoundTripper, bool) {
		conn, ok := a.client.Current()
		if !ok {
			return nil, false
		}
		c, ok := conn.(*clientConn)
		if !ok {
			return nil, false
		}
		return c.session.Transport(), true
	}}
	return restrictAccess(withProfiles(a.cfg.Debug, withMetrics(a.metrics(), withNode(node, p))), a.http.Addr(),
		a.cfg.Name)
}

// serverHandlers returns a server's two handlers: one for the public HTTP API, and one for sessions with other agents.
// The session handler also serves internal RPCs and relays requests to nodes.
func serverHandlers(s serverAPI, metrics http.Handler,
	logger hclog.Logger) (httpAPI http.Handler, sessions session.Handler) {
	routes := withMetrics(metrics, &forwarder{leadership: s, local: rest.Local, next: rest.NewHandler(s, logger)})

	internal := chi.NewRouter()
	internal.Handle("/v1/relay/{node}/*", relay(s))
	internal.Handle("/v1/dispatch/ephemeral-disk/*", rest.NewMigrationHandler(s, sender))
	internal.Mount("/", routes)
	// If chi doesn't recognize the HTTP method, let the main handler reject the request.
	internal.MethodNotAllowed(routes.ServeHTTP)
	return routes, session.Handler{HTTP: internal, Call: rest.NewRPCHandler(s, s, sender)}
}

// withMetrics serves /v1/metrics locally rather than forwarding it to the leader. All other requests are passed to the
// next handler. We avoid using a router here because it would answer some of those requests itself with a redirect or
// an empty response.
func withMetrics(metrics, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/metrics" {
			metrics.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// withNode adds the local node ID, if any, to health responses. This has to happen here because the server that handles
// the request doesn't know which agent originally received it.
func withNode(id string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id != "" && r.URL.Path == "/v1/health" {
			w.Header().Set(rest.HeaderNode, id)
		}
		next.ServeHTTP(w, r)
	})
}

// sender returns the role and ID of the agent that opened the request's session. If there is no session, it returns the
// client role and an empty ID, which doesn't grant access to any node.
func sender(ctx context.Context) (api.Role, string) {
	hello, ok := session.From(ctx)
	if !ok {
		return api.RoleClient, ""
	}
	return hello.Role, hello.Sender
}

// relay forwards requests from other servers to a node that has a session with this server. The path is
// /v1/relay/NODE/PATH.
func relay(s serverAPI) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if role, _ := sender(r.Context()); role != api.RoleServer {
			rest.WriteError(w, api.Errorf(api.CodeForbidden, "only servers can relay requests"))
			return
		}
		node := chi.URLParam(r, "node")
		rt, ok := s.NodeTransport(node)
		if !ok {
			rest.WriteError(w, api.Errorf(api.CodeUnavailable, "node %s is not connected to this server", node))
			return
		}
		out := outgoingRequest(r, r.Body)
		out.URL.Path = "/" + chi.URLParam(r, "*")
		out.URL.RawPath = ""
		resp, err := rt.RoundTrip(out)
		if err != nil {
			abortIfGone(r)
			rest.WriteError(w, api.Errorf(api.CodeUnavailable, "failed to reach node %s: %w", node, err))
			return
		}
		defer resp.Body.Close()
		copyResponse(w, r, resp)
	}
}
