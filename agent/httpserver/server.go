package httpserver

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"strings"

	"cube/agent/httpapi"
	"cube/agent/server"
	"cube/agent/server/security/access"
	"cube/agent/server/workloads/events"
	"cube/agent/watch"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
	"cube/internal/lib/sysmem"
	"cube/internal/protocol/session"
)

// Server is the HTTP layer of an agent that runs a server.
type Server struct {
	cfg       Config
	serverID  string
	backend   *server.Server
	authority httpapi.Authority
	limits    callerLimits
}

// NewServer returns the HTTP layer for the server with the given ID.
func NewServer(cfg Config, serverID string, b *server.Server) *Server {
	return &Server{cfg: cfg, serverID: serverID, backend: b, authority: httpapi.AuthorityOf(b),
		limits: callerLimits{memory: sysmem.Limit()}}
}

// Run serves the API on the HTTP address, the Unix sockets and the RPC port until ctx is done.
func (s *Server) Run(ctx context.Context) error {
	h := s.cfg.publish(s.cfg.Metrics.CountRequests(s.newAuthenticator()))
	config := s.backend.Membership.APITLS()
	startTLS := func(_ context.Context, conn net.Conn) net.Conn { return tls.Server(conn, config) }
	listeners := append(slices.Clone(s.cfg.Sockets), s.backend.Membership.APIListener(),
		newSplitListener(s.cfg.Listener, startTLS))
	return serveHTTP(ctx, listeners, acceptEdges(s.backend.Ingress.UIHostFor, h), s.cfg.Logger)
}

// SessionHandler returns the handler for the server's sessions with other agents.
func (s *Server) SessionHandler() session.Handler { return sessionHandler(s.backend, s.routes()) }

func (s *Server) newAuthenticator() *authenticator {
	self := rest.LocalAgent{Name: s.cfg.Name, Node: s.cfg.NodeID}
	if s.cfg.IsLoopback() && !s.cfg.DisableUI {
		self.UI = s.cfg.Listener.Addr().String()
	}
	return &authenticator{serverID: s.serverID, self: self, server: s.backend.Replica, tokens: s.tokens(),
		signedIn: s.cfg.SignedIn, next: s.withWatch(httpapi.WithExecWebSocket(s.authority, s.routes()))}
}

// withWatch serves /v1/watch on top of routes.
func (s *Server) withWatch(routes http.Handler) http.Handler {
	paced := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		routes.ServeHTTP(w, r.WithContext(events.WithPacedEvents(r.Context())))
	})
	hub := httpapi.Guard(s.authority, httpapi.RouteWatch, watch.New(paced, s.backend.Replica))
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
	cluster := httpapi.NewHandler(s.backend, s.cfg.Logger)
	forwarding := s.forward(httpapi.Local, cluster)
	routes := withMetrics(httpapi.Guard(s.authority, httpapi.RouteMetrics, s.clusterMetrics()), forwarding)
	profiles := httpapi.Guard(s.authority, httpapi.RouteProfiles, withProfiles(s.cfg.Debug, routes))
	targets := httpapi.Guard(s.authority, httpapi.RouteMetricsTargets, http.HandlerFunc(s.metricsTargets))
	reload := httpapi.Guard(s.authority, httpapi.RouteReload, http.HandlerFunc(s.cfg.serveReload))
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
	return s.limits.limit(all)
}

// forward sends requests to the leader unless they are local. The server that answers one passes it to next.
func (s *Server) forward(local func(*http.Request) bool, next http.Handler) http.Handler {
	f := &forwarder{leadership: s.backend.Replica, transport: s.backend.Peers.Transport, local: local,
		next: recheckToken(s.tokens(), next)}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := s.backend.Membership.CheckMember(); err != nil && !local(r) {
			httpio.WriteError(w, err)
			return
		}
		f.ServeHTTP(w, r)
	})
}

func (s *Server) tokens() tokenVerifier { return serverTokens{s.backend.Access, s.backend} }

// serverTokens implements tokenVerifier.
type serverTokens struct {
	*access.Service
	server *server.Server
}

func (t serverTokens) ClusterID() string              { return t.server.Replica.ClusterID() }
func (t serverTokens) RecordRefusal(e api.AuditEntry) { t.server.Audit.RecordRefusal(e) }
