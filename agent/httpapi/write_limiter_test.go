package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

// roleBySubject uses each caller's subject as the name of its role.
type roleBySubject struct{ noGrants }

func (roleBySubject) Permissions(c api.Caller) *api.Permissions {
	return &api.Permissions{Grants: []api.Grant{{Role: api.AccessRole(c.Subject)}}}
}

func TestAttackWriteFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &router{mux: chi.NewRouter(), authority: roleBySubject{}}
		ok := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
		r.register([]Route{
			{Pattern: "POST /job", Capability: api.CapRun, handler: ok},
			{Pattern: "GET /job", Capability: api.CapRead, handler: ok},
			{Pattern: "GET /secret", Capability: api.CapRead, sensitive: true, handler: ok},
		})
		send := func(who, method, path string, times, want int) {
			t.Helper()
			ctx := api.WithCaller(t.Context(), api.Caller{Subject: who})
			request := httptest.NewRequestWithContext(ctx, method, path, nil)
			for i := range times {
				w := httptest.NewRecorder()
				r.mux.ServeHTTP(w, request)
				if w.Code != want {
					t.Fatalf("%s: %s %s: request %d got %d, want %d", who, method, path, i, w.Code, want)
				}
			}
		}
		send("ci", "POST", "/job", writeBurst, 200)
		send("ci", "POST", "/job", 100, 429)
		send("ci", "GET", "/secret", 1, 429)
		send("ci", "GET", "/job", 1, 200)
		send("developer", "POST", "/job", 1, 200)
		send("admin", "POST", "/job", writeBurst+1, 200)
		time.Sleep(time.Second)
		send("ci", "POST", "/job", writesPerSecond, 200)
		send("ci", "POST", "/job", 1, 429)
	})
}
