package agent

import (
	"net"
	"net/http"
	"strings"

	"cube/api"
	"cube/internal/lib/httpio"
	"cube/internal/lib/identity"
	"cube/website"
)

// checkHostAndOrigin rejects requests from other websites, including those that use DNS rebinding. name is the agent's
// name.
func checkHostAndOrigin(r *http.Request, name string) error {
	switch {
	case !isLocalHost(r.Host, name) && !askedForCubeServer(r) && !cameThroughEdge(r):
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
