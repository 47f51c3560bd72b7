package httpapi

import (
	"errors"
	"net/http"
	"runtime/debug"
	"slices"

	"github.com/go-chi/chi/v5"
	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/share"
)

// handler serves an api.Cluster.
type handler struct {
	cluster api.Cluster
	logger  hclog.Logger
	reads   sharedReads

	encoders   share.Pool // see encode
	logStreams logStreamCounter
}

// NewHandler returns a handler that serves the HTTP API for c. It covers all routes under /v1 except the metrics and
// the WebSockets, which the agent serves itself. Requests must carry an api.Caller in their context.
func NewHandler(c api.Cluster, a Authority, logger hclog.Logger) http.Handler {
	h := &handler{cluster: c, logger: logger}
	r := chi.NewRouter()
	r.Use(h.recoverPanics)
	r.NotFound(func(w http.ResponseWriter, r *http.Request) {
		httpio.WriteError(w, api.Errorf(api.CodeNotFound, "unknown route %s %s", r.Method, r.URL.Path))
	})
	r.MethodNotAllowed(func(w http.ResponseWriter, r *http.Request) {
		httpio.WriteStatus(w, http.StatusMethodNotAllowed,
			api.Errorf(api.CodeInvalid, "%s does not support the method %s", r.URL.Path, r.Method))
	})
	(&router{mux: r, authority: a}).register(h.routes())
	return httpio.ResetRouteContext(r)
}

// routes returns the routes of all subjects.
func (h *handler) routes() []Route {
	return slices.Concat(
		h.jobRoutes(),
		h.taskFileRoutes(),
		h.jobBrowsingRoutes(),
		h.historyRoutes(),
		h.planRoutes(),
		h.nodeRoutes(),
		h.trustRoutes(),
		h.volumeRoutes(),
		h.volumeBackupRoutes(),
		h.chartRoutes(),
		h.namespaceRoutes(),
		h.routingRoutes(),
		h.secretRoutes(),
		h.certificateRoutes(),
		h.imageRoutes(),
		h.rebalanceRoutes(),
		h.allocationRoutes(),
		h.evaluationRoutes(),
		h.eventRoutes(),
		h.deploymentRoutes(),
		h.operatorRoutes(),
		h.backupRoutes(),
		h.notifyRoutes(),
		h.restartLockRoutes(),
		h.grantRoutes(),
		h.tokenRoutes(),
		h.browserRoutes(),
		h.auditRoutes(),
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
