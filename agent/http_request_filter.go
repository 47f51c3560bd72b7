package agent

import (
	"net/http"
	"strings"

	"cube/api"
	"cube/internal/lib/httpio"
)

const maxPostBytes = 4 << 20 // upper limit for POST bodies; routes can set lower limits

// restrictAccess is middleware for all HTTP API requests. It rejects requests from other websites, and blocks the
// internal routes and headers used between agents. It also enforces a size limit and a read timeout on request bodies.
func restrictAccess(next http.Handler, name string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Disable keep-alive for unauthenticated clients. The header is removed once a token has been validated.
		if _, isLocal := localPeerFrom(r.Context()); !isLocal {
			w.Header().Set("Connection", "close")
		}
		// Work on a copy: net/http needs the original body to close the connection without losing the response.
		r = r.WithContext(r.Context())
		// Limit the body first, because net/http reads the remainder of the body even if the request is rejected.
		if r.Method == http.MethodPut {
			r.Body = newTimedBody(w, r)
		} else if r.ContentLength != 0 {
			r.Body = http.MaxBytesReader(w, newTimedBody(w, r), maxPostBytes)
		}
		switch err := checkHostAndOrigin(r, name); {
		case err != nil:
			httpio.WriteError(w, err)
			return
		case hasTokenInURL(r):
			httpio.WriteError(w, api.Errorf(api.CodeInvalid,
				"tokens are not allowed in URLs: use the header 'Authorization: Bearer TOKEN'"))
			return
		case r.URL.Opaque != "":
			httpio.WriteError(w, api.Errorf(api.CodeInvalid, "the request path must start with a slash"))
			return
		case isInternalRoute(r.URL.Path):
			httpio.WriteError(w, api.Errorf(api.CodeNotFound, "unknown route %s %s", r.Method, r.URL.Path))
			return
		}
		r.Header.Del(headerCaller)
		r.Header.Del(headerHops)
		next.ServeHTTP(w, r)
	})
}

// isInternalRoute reports whether path is reserved for requests between agents. The public HTTP API must not forward
// requests for such paths, because the receiver would assume that they came from this agent.
func isInternalRoute(path string) bool {
	for _, p := range []string{"/v1/dispatch/", "/v1/peer/", "/v1/relay/", "/v1/worker/"} {
		if strings.HasPrefix(path, p) {
			return true
		}
	}
	return false
}
