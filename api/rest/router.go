package rest

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/go-chi/chi/v5"
)

// Routes returns all API routes.
func Routes() []Route {
	return append(describeRoutes().routes, RouteMetrics, RouteMetricsTargets, RouteWatch, RouteExecWebSocket,
		RouteReload)
}

// describeRoutes returns a router that can be inspected, but can't serve requests.
func describeRoutes() *router {
	r := &router{mux: chi.NewRouter()}
	(&handler{cluster: &Client{}}).register(r)
	return r
}

// path returns the route's path with the parameters replaced by the given values.
func (r Route) path(values ...string) string {
	_, path, _ := strings.Cut(r.Pattern, " ")
	for _, v := range values {
		before, rest, _ := strings.Cut(path, "{")
		_, after, _ := strings.Cut(rest, "}")
		path = before + url.PathEscape(v) + after
	}
	return path
}

// parameter returns the name of the route's first parameter, or "" if it has none.
func (r Route) parameter() string {
	_, rest, _ := strings.Cut(r.Pattern, "{")
	name, _, _ := strings.Cut(rest, "}")
	return name
}

// router registers handlers and ensures that each one is wrapped in a Guard.
type router struct {
	mux       *chi.Mux
	authority Authority
	routes    []Route
	audited   []string // patterns of the routes that were registered with handleAudited
	writes    writeLimiter
}

func (r *router) handle(route Route, h http.HandlerFunc) {
	if !strings.HasPrefix(route.Pattern, http.MethodGet) {
		h = r.writes.limit(h)
	}
	r.add(route, h)
}

func (r *router) add(route Route, h http.HandlerFunc) {
	method, path, _ := strings.Cut(route.Pattern, " ")
	r.mux.Method(method, path, Guard(r.authority, route, h))
	r.routes = append(r.routes, route)
}

// handleAudited registers a handler that returns sensitive data. The handler only runs after the request has been
// recorded in the audit log.
func (r *router) handleAudited(route Route, h http.HandlerFunc) {
	r.audited = append(r.audited, route.Pattern)
	// Writing the audit entry brings a lagging server up to date, so check again in case a grant was revoked.
	rechecked := Guard(r.authority, route, h)
	r.add(route, r.writes.limit(func(w http.ResponseWriter, req *http.Request) {
		if err := r.authority.RecordAccess(req.Context(), route.auditEntry(req)); err != nil {
			writeError(w, err)
			return
		}
		rechecked.ServeHTTP(w, req)
	}))
}
