package rest

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/go-chi/chi/v5"
)

// TestRouteTwice routes a request that another router has already routed. This happens when a server loses leadership
// and regains it.
func TestRouteTwice(t *testing.T) {
	h := ownerHandler(&echo{})
	outside := chi.NewRouter()
	outside.Mount("/", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(httptest.NewRecorder(), r)
		h.ServeHTTP(w, r)
	}))
	for _, path := range []string{"/v1/jobs", "/v1/jobs/web", "/v1/jobs/web/versions"} {
		w := httptest.NewRecorder()
		outside.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if w.Code != http.StatusOK {
			t.Errorf("GET %s: %d %s", path, w.Code, w.Body)
		}
	}
}
