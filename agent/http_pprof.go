package agent

import (
	"net/http"
	"net/http/pprof"
	"strings"
)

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
