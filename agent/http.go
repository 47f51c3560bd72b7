package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"cube/agent/server"
	"cube/agent/watch"
	"cube/api"
	"cube/api/rest"
	"cube/internal/session"
	"cube/website"
)

const (
	headerTimeout  = 5 * time.Second // timeout for reading request headers
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 64 << 10
)

// serveAPI serves the HTTP API on the HTTP address, the Unix sockets and a server's RPC port until ctx is done.
func (a *Agent) serveAPI(ctx context.Context) error {
	var h http.Handler
	listeners := slices.Clone(a.sockets)
	if a.server != nil {
		h = a.newAuthenticator()
		config := a.server.APITLS()
		startTLS := func(_ context.Context, conn net.Conn) net.Conn { return tls.Server(conn, config) }
		listeners = append(listeners, a.server.APIListener(), newSplitListener(a.http, startTLS))
	} else {
		client := a.newClientAPI()
		h = client
		listeners = append(listeners, newSplitListener(a.http, client.tunnel))
	}
	if !a.httpIsLoopback() {
		h = requireTLS(h)
	}
	h = withWebsite(website.New(!a.cfg.DisableUI), !a.httpIsLoopback(), h)
	h = restrictAccess(h, a.cfg.Name)
	if a.server != nil {
		h = acceptEdges(a.server.UIHostFor, h)
	}
	return serveHTTP(ctx, listeners, h, a.logger.Named("http"))
}

// serveHTTP serves h until ctx is done, then waits up to one second for in-flight requests to finish.
func serveHTTP(ctx context.Context, listeners []net.Listener, h http.Handler, logger hclog.Logger) error {
	s := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext:       withConnection,

		DisableGeneralOptionsHandler: true, // "OPTIONS *" must not bypass authentication.
	}
	serving, stopped := errgroup.WithContext(ctx)
	for _, l := range listeners {
		serving.Go(func() error {
			if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				return fmt.Errorf("failed to serve HTTP on %s: %w", l.Addr(), err)
			}
			return nil
		})
	}
	<-stopped.Done()
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if err := s.Shutdown(grace); err != nil {
		s.Close() // Graceful shutdown failed, so forcibly close the remaining connections.
	}
	return serving.Wait()
}

func (a *Agent) newAuthenticator() *authenticator {
	self := rest.LocalAgent{Name: a.cfg.Name}
	if a.httpIsLoopback() && !a.cfg.DisableUI {
		self.UI = a.http.Addr().String()
	}
	if a.client != nil {
		self.Node = a.client.NodeID()
	}
	return &authenticator{serverID: a.serverID, self: self, server: a.server, tokens: a.server,
		next: a.withWatch(rest.WithExecWebSocket(a.server, a.routes()))}
}

// withWatch serves /v1/watch on top of routes.
func (a *Agent) withWatch(routes http.Handler) http.Handler {
	paced := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		routes.ServeHTTP(w, r.WithContext(server.WithPacedEvents(r.Context())))
	})
	hub := rest.Guard(a.server, rest.RouteWatch, watch.New(paced, a.server))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method+" "+r.URL.Path == rest.RouteWatch.Pattern {
			hub.ServeHTTP(w, r)
			return
		}
		routes.ServeHTTP(w, r)
	})
}

// routes returns a server's handler for authenticated requests. It serves them locally or forwards them to the leader.
func (a *Agent) routes() http.Handler {
	cluster := rest.NewHandler(a.server, a.server, a.logger.Named("http"))
	forwarding := &forwarder{leadership: a.server, local: rest.Local, next: recheckToken(a.server, cluster)}
	routes := withMetrics(rest.Guard(a.server, rest.RouteMetrics, a.clusterMetrics()), forwarding)
	profiles := rest.Guard(a.server, rest.RouteProfiles, withProfiles(a.cfg.Debug, routes))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/debug/") {
			profiles.ServeHTTP(w, r)
			return
		}
		routes.ServeHTTP(w, r)
	})
}

// sessionHandler returns a server's handler for sessions with other agents. In addition to the API routes, it serves
// internal RPCs and relays requests to nodes.
func sessionHandler(s serverAPI, routes http.Handler) session.Handler {
	internal := chi.NewRouter()
	internal.Handle("/v1/relay/{node}/*", auditNodeRequests(s.RecordRefusal, "relay", relay(s)))
	internal.Handle("/v1/dispatch/ephemeral-disk/*",
		auditNodeRequests(s.RecordRefusal, "ephemeral-disk", rest.NewMigrationHandler(s, sender)))
	routes = authenticateSession(sender, s.RecordRefusal, routes)
	internal.Mount("/", routes)
	// If chi doesn't recognize the HTTP method, let the main handler reject the request.
	internal.MethodNotAllowed(routes.ServeHTTP)
	dispatch := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(headerCaller) != "" { // a user's request never reaches the internal routes, whatever its path
			routes.ServeHTTP(w, r)
			return
		}
		internal.ServeHTTP(w, r)
	}
	calls := auditNodeCalls(s.RecordRefusal, rest.NewRPCHandler(s, s, sender))
	return session.Handler{HTTP: http.HandlerFunc(dispatch), Call: calls}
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
