package httpserver

import (
	"net"
	"net/http"
	"strings"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/protocol/identity"
	"cube/website"
)

const maxPostBytes = 4 << 20 // upper limit for POST bodies; routes can set lower limits

// restrictAccess is middleware for all HTTP API requests. It rejects requests from other websites, and blocks the
// internal routes and headers used between agents. It also enforces a size limit and a read timeout on request bodies.
func restrictAccess(next http.Handler, name string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Disable keep-alive for unauthenticated clients. The header is removed once a token has been validated.
		_, isLocal := localPeerFrom(r.Context())
		edgeCanReuse := cameThroughEdge(r) && r.ContentLength == 0
		if !isLocal && !edgeCanReuse {
			w.Header().Set("Connection", "close")
			defer skipRefusedBody(w)
		}
		// Work on a copy: net/http needs the original body to close the connection without losing the response.
		r = r.WithContext(r.Context())
		// Limit the body first, because net/http reads the remainder of the body even if the request is rejected.
		if r.Method == http.MethodPut {
			r.Body = newTimedBody(w, r)
		} else if r.ContentLength != 0 {
			r.Body = http.MaxBytesReader(w, newTimedBody(w, r), maxPostBytes)
		}
		err := checkHostAndOrigin(r, name)
		switch {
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

// checkHostAndOrigin rejects requests from other websites, including those that use DNS rebinding. name is the agent's
// name.
func checkHostAndOrigin(r *http.Request, name string) error {
	knownHost := isLocalHost(r.Host, name) || askedForCubeServer(r) || cameThroughEdge(r)
	switch {
	case !knownHost:
		return api.Errorf(api.CodeForbidden, "host name %.80q is not allowed: use localhost or an IP address", r.Host)
	case httpio.IsCrossOrigin(r) && !website.FollowsLink(r):
		return api.Errorf(api.CodeForbidden, "cross-origin requests are not allowed")
	}
	return nil
}

// isLocalHost reports whether a Host header refers to this machine: an IP address, localhost, cube or the agent's name.
func isLocalHost(host, name string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	return host == "" || host == "localhost" || host == "cube" || strings.EqualFold(host, name) ||
		net.ParseIP(host) != nil
}

// askedForCubeServer reports whether the TLS client expects a Cube server. Such clients can use any DNS name to reach
// the server. Browsers always send the page's host name instead.
func askedForCubeServer(r *http.Request) bool {
	return r.TLS != nil && r.TLS.ServerName == identity.ServerName
}

// requireTLS rejects requests that arrive over plain TCP.
func requireTLS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isPlainTCP(r) {
			httpio.WriteError(w, api.Errorf(api.CodeInvalid, "this address requires TLS: use https://"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

func isPlainTCP(r *http.Request) bool {
	_, isLocal := localPeerFrom(r.Context())
	return r.TLS == nil && !isLocal
}
