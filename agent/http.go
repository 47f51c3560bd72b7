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

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"cube/agent/httpapi"
	"cube/agent/server/events"
	"cube/agent/watch"
	"cube/api/rest"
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
		h = a.requests.count(a.newAuthenticator())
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
		next: a.withWatch(httpapi.WithExecWebSocket(a.server, a.routes()))}
}

// withWatch serves /v1/watch on top of routes.
func (a *Agent) withWatch(routes http.Handler) http.Handler {
	paced := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		routes.ServeHTTP(w, r.WithContext(events.WithPacedEvents(r.Context())))
	})
	hub := httpapi.Guard(a.server, httpapi.RouteWatch, watch.New(paced, a.server))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method+" "+r.URL.Path == httpapi.RouteWatch.Pattern {
			hub.ServeHTTP(w, r)
			return
		}
		routes.ServeHTTP(w, r)
	})
}

// routes returns a server's handler for authenticated requests. It serves them locally or forwards them to the leader.
func (a *Agent) routes() http.Handler {
	cluster := httpapi.NewHandler(a.server, a.server, a.logger.Named("http"))
	forwarding := &forwarder{leadership: a.server, local: httpapi.Local, next: recheckToken(a.server, cluster)}
	routes := withMetrics(httpapi.Guard(a.server, httpapi.RouteMetrics, a.clusterMetrics()), forwarding)
	profiles := httpapi.Guard(a.server, httpapi.RouteProfiles, withProfiles(a.cfg.Debug, routes))
	targets := httpapi.Guard(a.server, httpapi.RouteMetricsTargets, http.HandlerFunc(a.metricsTargets))
	reload := httpapi.Guard(a.server, httpapi.RouteReload, http.HandlerFunc(a.serveReload))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
}
