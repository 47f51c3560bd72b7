package httpapi

import (
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"

	"cube/internal/lib/httpio"
)

// router registers handlers and ensures that each one is wrapped in a Guard.
type router struct {
	mux       *chi.Mux
	authority Authority
	writes    writeLimiter
}

func (r *router) register(routes []Route) {
	for _, route := range routes {
		h := route.handler.ServeHTTP
		switch {
		case route.sensitive:
			r.addAudited(route, h)
		case strings.HasPrefix(route.Pattern, http.MethodGet), route.Public: // Strangers are limited when they arrive.
			r.add(route, h)
		default:
			r.add(route, r.writes.limit(h))
		}
	}
}

func (r *router) add(route Route, h http.HandlerFunc) {
	method, path, _ := strings.Cut(route.Pattern, " ")
	r.mux.Method(method, path, Guard(r.authority, route, h))
}

// addAudited registers a handler that returns sensitive data. The handler only runs after the request has been
// recorded in the audit log.
func (r *router) addAudited(route Route, h http.HandlerFunc) {
	// Writing the audit entry brings a lagging server up to date, so check again in case a grant was revoked.
	rechecked := Guard(r.authority, route, h)
	r.add(route, r.writes.limit(func(w http.ResponseWriter, req *http.Request) {
		if err := r.authority.RecordAccess(req.Context(), route.auditEntry(req)); err != nil {
			httpio.WriteError(w, err)
			return
		}
		rechecked.ServeHTTP(w, req)
	}))
}
