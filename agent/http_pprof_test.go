package agent

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// TestProfilesAreOptional checks that profiles are only served if enabled, and only under their path.
func TestProfilesAreOptional(t *testing.T) {
	next := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "next ", r.URL.Path) })
	for _, c := range []struct {
		wanted bool
		path   string
		want   string
	}{
		{false, "/debug/pprof/heap", "next /debug/pprof/heap"},
		{true, "/v1/jobs", "next /v1/jobs"},
		{true, "/debug/pprof", "next /debug/pprof"},
		{true, "/debug/pprof/goroutine?debug=1", "goroutine profile: total"},
		{true, "/debug/pprof/", "heap"},
		{true, "/debug/pprof/none", "Unknown profile"},
	} {
		if _, body := ask(withProfiles(c.wanted, next), "GET", c.path, ""); !strings.Contains(body, c.want) {
			t.Errorf("%s with profiling = %v: got %.200s, want %q", c.path, c.wanted, body, c.want)
		}
	}
}
