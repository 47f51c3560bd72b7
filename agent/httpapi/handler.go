package httpapi

import (
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"slices"

	"github.com/go-chi/chi/v5"
	"github.com/hashicorp/go-hclog"

	"cube/agent/server"
	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/share"
	"cube/internal/lib/sysmem"
)

// handler holds what all routes share.
type handler struct {
	health func(context.Context) (*api.Health, error) // see unindexedRead
	logger hclog.Logger
	reads  sharedReads

	memory     int64      // the machine's
	encoders   share.Pool // see encode
	logStreams logStreamCounter
}

// NewHandler returns a handler that serves the HTTP API for s. It covers all routes under /v1 except the metrics and
// the WebSockets, which the agent serves itself. Requests must carry an api.Caller in their context.
func NewHandler(s *server.Server, logger hclog.Logger) http.Handler {
	memory := sysmem.Limit()
	h := &handler{health: s.Membership.Health, logger: logger, memory: memory,
		logStreams: logStreamCounter{limit: min(maxLogStreams, memory/memoryPerLogStream)}}
	return h.serve(h.routes(s), AuthorityOf(s))
}

func (h *handler) serve(routes []Route, a Authority) http.Handler {
	r := chi.NewRouter()
	r.Use(h.recoverPanics)
	r.NotFound(func(w http.ResponseWriter, r *http.Request) {
		httpio.WriteError(w, api.Errorf(api.CodeNotFound, "unknown route %s %s", r.Method, r.URL.Path))
	})
	r.MethodNotAllowed(func(w http.ResponseWriter, r *http.Request) {
		httpio.WriteStatus(w, http.StatusMethodNotAllowed,
			api.Errorf(api.CodeInvalid, "%s does not support the method %s", r.URL.Path, r.Method))
	})
	(&router{mux: r, authority: a}).register(routes)
	return httpio.ResetRouteContext(r)
}

// routes gives each group of routes its subsystem. The compiler keeps a group away from the others' subsystems.
func (h *handler) routes(s *server.Server) []Route {
	return slices.Concat(
		h.jobRoutes(s.Jobs),
		h.taskFileRoutes(s.Jobs),
		h.jobBrowsingRoutes(s.Jobs),
		h.historyRoutes(s.Jobs),
		h.dispatchRoutes(s.Jobs),
		h.runRoutes(s.Jobs),
		h.planRoutes(s.Jobs),
		h.nodeRoutes(s.Nodes),
		h.usageRoutes(s.Dispatcher),
		h.trustRoutes(s.Membership),
		h.volumeRoutes(s.Volumes),
		h.volumeBackupRoutes(s.VolumeBackups),
		h.recoveryRoutes(s.Recovery),
		h.chartRoutes(s.Charts),
		h.pathRoutes(s.Charts),
		h.logSearchRoutes(s.LogSearch),
		h.namespaceRoutes(s.Namespaces),
		h.previewRoutes(s.Previews),
		h.routingRoutes(s.Ingress),
		h.edgeDNSRoutes(s.EdgeDNS),
		h.secretRoutes(s.Secrets),
		h.certificateRoutes(s.Ingress),
		h.imageRoutes(s.Images),
		h.rebalanceRoutes(s.Rebalance),
		h.allocationRoutes(s.Jobs, s.Jobs),
		h.evaluationRoutes(s.Jobs),
		h.eventRoutes(s.Events),
		h.deploymentRoutes(s.Deployments),
		h.serverRoutes(s.Membership),
		h.statusRoutes(s.Status),
		h.snapshotRoutes(s.Snapshots),
		h.settingsRoutes(s.Settings),
		h.backupRoutes(s.Backups),
		h.notifyRoutes(s.Notify),
		h.grantRoutes(s.Access),
		h.tokenRoutes(s.Access),
		h.browserRoutes(s.Access),
		h.ssoRoutes(s.SSO),
		h.auditRoutes(s.Audit),
		h.openAPIRoutes(),
	)
}

// recoverPanics is middleware that sets the common headers and turns panics into error responses.
func (h *handler) recoverPanics(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			v := recover()
			if v == nil {
				return
			}
			if err, ok := v.(error); ok && errors.Is(err, http.ErrAbortHandler) {
				panic(v)
			}
			h.fail(w, r, &panicError{value: v, stack: debug.Stack()})
		}()
		w.Header().Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}

func (h *handler) fail(w http.ResponseWriter, r *http.Request, p *panicError) {
	h.logger.Error("request panicked", "method", r.Method, "path", r.URL.Path, "panic", p.value, "stack",
		string(p.stack))
	httpio.WriteError(w, api.Errorf(api.CodeInternal, "%s %s failed: %v", r.Method, r.URL.Path, p.value))
}
