package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

// WatchableRoutes decides which paths a client of RouteWatch may subscribe to: all of NewHandler's GET routes, except
// those that disclose sensitive data. Such data must be requested explicitly, so that each access gets its own audit
// entry.
type WatchableRoutes struct {
	mux       *chi.Mux // only used to find patterns
	sensitive []string // patterns
}

// NewWatchableRoutes builds the routing table. The result is safe for concurrent use.
func NewWatchableRoutes() WatchableRoutes {
	w := WatchableRoutes{mux: chi.NewRouter()}
	for _, route := range clusterRoutes() {
		method, path, _ := strings.Cut(route.Pattern, " ")
		w.mux.Method(method, path, http.NotFoundHandler())
		if route.sensitive {
			w.sensitive = append(w.sensitive, route.Pattern)
		}
	}
	return w
}

// Parse converts a path with an optional query to the URL to request. It returns an error if the path can't be watched.
func (w WatchableRoutes) Parse(path string) (*url.URL, error) {
	u, err := url.ParseRequestURI(path)
	if err == nil {
		// Check the URL exactly as it would be forwarded, so that the leader can't match a different route.
		u, err = url.ParseRequestURI(u.RequestURI())
	}
	if err == nil {
		_, err = url.ParseQuery(u.RawQuery)
	}
	if err != nil || !strings.HasPrefix(path, "/v1/") {
		return nil, api.Errorf(api.CodeInvalid, "invalid path %.80q: use a path such as /v1/jobs", path)
	}
	pattern := w.mux.Find(chi.NewRouteContext(), http.MethodGet, cmp.Or(u.RawPath, u.Path))
	if pattern == "" || slices.Contains(w.sensitive, http.MethodGet+" "+pattern) {
		return nil, api.Errorf(api.CodeInvalid, "%.80q cannot be watched", u.Path)
	}
	return u, nil
}
