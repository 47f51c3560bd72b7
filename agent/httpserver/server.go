package httpserver

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"strings"

	"cube/agent/httpapi"
	"cube/agent/server/events"
	"cube/agent/watch"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/session"
)

// Backend is the Cube server behind the API.
type Backend interface {
	api.Cluster
	httpapi.Authority
	leadership
	tokenVerifier
	sessionBackend
	metricsRouter
	APIListener() net.Listener // yields the API connections that arrive on the RPC port
	APITLS() *tls.Config
	UIHostFor(edgeKey string) string
}

// Server is the HTTP layer of an agent that runs a server.
type Server struct {
	cfg      Config
	serverID string
	backend  Backend
}

// NewServer returns the HTTP layer for the server with the given ID.
func NewServer(cfg Config, serverID string, b Backend) *Server {
	return &Server{cfg: cfg, serverID: serverID, backend: b}
}

// Run serves the API on the HTTP address, the Unix sockets and the RPC port until ctx is done.
func (s *Server) Run(ctx context.Context) error {
	h := s.cfg.publish(s.cfg.Metrics.CountRequests(s.newAuthenticator()))
	config := s.backend.APITLS()
	startTLS := func(_ context.Context, conn net.Conn) net.Conn { return tls.Server(conn, config) }
	listeners := append(slices.Clone(s.cfg.Sockets), s.backend.APIListener(),
		newSplitListener(s.cfg.Listener, startTLS))
	return serveHTTP(ctx, listeners, acceptEdges(s.backend.UIHostFor, h), s.cfg.Logger)
}

// SessionHandler returns the handler for the server's sessions with other agents.
func (s *Server) SessionHandler() session.Handler { return sessionHandler(s.backend, s.routes()) }

func (s *Server) newAuthenticator() *authenticator {
	self := rest.LocalAgent{Name: s.cfg.Name, Node: s.cfg.NodeID}
	if s.cfg.IsLoopback() && !s.cfg.DisableUI {
		self.UI = s.cfg.Listener.Addr().String()
	}
	return &authenticator{serverID: s.serverID, self: self, server: s.backend, tokens: s.backend,
		next: s.withWatch(httpapi.WithExecWebSocket(s.backend, s.routes()))}
}

// withWatch serves /v1/watch on top of routes.
func (s *Server) withWatch(routes http.Handler) http.Handler {
	paced := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		routes.ServeHTTP(w, r.WithContext(events.WithPacedEvents(r.Context())))
	})
	hub := httpapi.Guard(s.backend, httpapi.RouteWatch, watch.New(paced, s.backend))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method+" "+r.URL.Path == httpapi.RouteWatch.Pattern {
			hub.ServeHTTP(w, r)
			return
		}
		routes.ServeHTTP(w, r)
	})
}

// routes returns a server's handler for authenticated requests. It serves them locally or forwards them to the leader.
func (s *Server) routes() http.Handler {
	cluster := httpapi.NewHandler(s.backend, s.backend, s.cfg.Logger)
	forwarding := &forwarder{leadership: s.backend, local: httpapi.Local, next: recheckToken(s.backend, cluster)}
	routes := withMetrics(httpapi.Guard(s.backend, httpapi.RouteMetrics, s.clusterMetrics()), forwarding)
	profiles := httpapi.Guard(s.backend, httpapi.RouteProfiles, withProfiles(s.cfg.Debug, routes))
	targets := httpapi.Guard(s.backend, httpapi.RouteMetricsTargets, http.HandlerFunc(s.metricsTargets))
	reload := httpapi.Guard(s.backend, httpapi.RouteReload, http.HandlerFunc(s.cfg.serveReload))
	all := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/debug/"):
			profiles.ServeHTTP(w, r)
		case r.Method+" "+r.URL.Path == httpapi.RouteMetricsTargets.Pattern:
			targets.ServeHTTP(w, r)
		case isReload(r):
			reload.ServeHTTP(w, r)
		default:
			routes.ServeHTTP(w, r)
		}
	})
	return &callerLimits{permissions: s.backend.Permissions, next: all}
}
