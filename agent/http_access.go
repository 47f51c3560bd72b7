package agent

import (
	"net"
	"net/http"
	"strings"

	"cube/api"
	"cube/api/rest"
)

// restrictAccess protects the HTTP API. When listening on loopback, it accepts only local host names, to prevent DNS
// rebinding attacks. It blocks internal agent-to-agent routes because this listener is unauthenticated. It also
// enforces a size limit and a read timeout on request bodies.
func restrictAccess(next http.Handler, addr net.Addr, name string) http.Handler {
	loopback := false
	if t, ok := addr.(*net.TCPAddr); ok {
		loopback = t.IP.IsLoopback()
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case loopback && !isLocalHost(r.Host, name):
			rest.WriteError(w, api.Errorf(api.CodeForbidden,
				"host name %.80q is not allowed: use localhost or an IP address", r.Host))
			return
		case isInternalRoute(r.URL.Path):
			rest.WriteError(w, api.Errorf(api.CodeNotFound, "unknown route %s %s", r.Method, r.URL.Path))
			return
		}
		switch r.Method {
		case http.MethodPost:
			body := newTimedBody(w, r.Body, false)
			r.Body = http.MaxBytesReader(w, body, maxPostBytes)
		case http.MethodPut:
			r.Body = newTimedBody(w, r.Body, true)
		}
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

// isLocalHost reports whether a Host header refers to this machine: an IP address, localhost, cube or the agent's name.
func isLocalHost(host, name string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	return host == "" || host == "localhost" || host == "cube" || strings.EqualFold(host, name) ||
		net.ParseIP(host) != nil
}
