package server

import (
	"net/http"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/rest"
)

var owner = &api.Permissions{Owner: true}

// apiAs serves the HTTP API as if all requests came from c.
func apiAs(s *Server, c api.Caller) http.Handler {
	return withCaller(c, rest.NewHandler(s, s, hclog.NewNullLogger()))
}

func withCaller(c api.Caller, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), c)))
	})
}
