package httpserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"cube/agent/httpapi"
	"cube/agent/metrics"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/budget"
	"cube/internal/lib/httpio"
	"cube/website"
)

const (
	headerTimeout  = 5 * time.Second // timeout for reading request headers
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 16 << 10 // as in Node.js; tiny fields can expand to twenty times that
)

// Config holds what servers and client-only agents both need to serve HTTP.
type Config struct {
	Name      string         // the agent's name
	NodeID    string         // "" if the agent doesn't run a client
	Listener  net.Listener   // the HTTP address
	Sockets   []net.Listener // Unix sockets
	SignedIn  *budget.Budget // takes over a connection from its listener's budget once it has shown a token
	DisableUI bool
	Debug     bool // serve Go profiles
	Metrics   *metrics.Exporter
	// Reload reloads the agent's configuration. The caller has already been authorized.
	Reload func(context.Context, api.Caller) (rest.ReloadResult, error)
	Logger hclog.Logger
}

// IsLoopback reports whether the HTTP address can only be reached from this machine. If not, the API requires TLS.
func (c Config) IsLoopback() bool {
	addr, ok := c.Listener.Addr().(*net.TCPAddr)
	return ok && addr.IP.IsLoopback()
}

// publish adds the website to h, along with the checks that come before authentication.
func (c Config) publish(h http.Handler) http.Handler {
	if !c.IsLoopback() {
		h = requireTLS(h)
	}
	site := website.New(!c.DisableUI)
	h = withWebsite(site, !c.IsLoopback(), h)
	return restrictAccess(h, c.Name)
}

func isReload(r *http.Request) bool { return r.Method+" "+r.URL.Path == httpapi.RouteReload.Pattern }

// serveReload handles httpapi.RouteReload. The caller must already be authorized.
func (c Config) serveReload(w http.ResponseWriter, r *http.Request) {
	caller, _ := api.CallerFrom(r.Context())
	result, err := c.Reload(r.Context(), caller)
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	httpio.WriteJSON(w, http.StatusOK, result)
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

// withWebsite serves the web UI's files and the documentation to everyone, and passes all other requests to next.
//
// If the API requires TLS, so does the UI: a page that was loaded over plain HTTP would also send its token
// unencrypted. The documentation is available without TLS because it explains how to trust the certificate.
func withWebsite(site http.Handler, apiRequiresTLS bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !website.Serves(r.URL.Path):
			next.ServeHTTP(w, r)
		case apiRequiresTLS && isPlainTCP(r) && website.IsUI(r.URL.Path):
			http.Redirect(w, r, "https://"+r.Host+r.URL.RequestURI(), http.StatusTemporaryRedirect)
		default:
			if r.ContentLength == 0 {
				w.Header().Del("Connection") // Allow keep-alive for page assets; see restrictAccess.
			}
			site.ServeHTTP(w, r)
		}
	})
}

// withProfiles serves pprof profiles under /debug/pprof/ if enabled. Profiling is off by default because it uses CPU
// time and can expose memory contents.
func withProfiles(enabled bool, next http.Handler) http.Handler {
	if !enabled {
		return next
	}
	const path = "/debug/pprof/"
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.HasPrefix(r.URL.Path, path):
			next.ServeHTTP(w, r)
		case r.URL.Path == path+"profile":
			pprof.Profile(w, r)
		case r.URL.Path == path+"trace":
			pprof.Trace(w, r)
		case r.URL.Path == path+"symbol":
			pprof.Symbol(w, r)
		default:
			pprof.Index(w, r)
		}
	})
}
