package httpserver

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"cube/agent/httpapi"
	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

type throughEdgeKey struct{}

// acceptEdges is middleware for requests to the UI's host name that are proxied by edges. It replaces the edge's
// address with the browser's, so that the audit log and the limits on failed attempts apply to the right machine.
// uiHostFor returns "" for an invalid key. See acceptedFor for the kinds of token that work on this host.
func acceptEdges(uiHostFor func(edgeKey string) string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := r.Header.Get(rest.HeaderEdgeKey)
		if key == "" {
			next.ServeHTTP(w, r)
			return
		}
		r.Header.Del(rest.HeaderEdgeKey)
		first, _, _ := strings.Cut(r.Header.Get("X-Forwarded-For"), ",")
		browser, err := netip.ParseAddr(first)
		wellFormed := err == nil && r.TLS != nil
		if !wellFormed || !isForUIHost(r, uiHostFor(key)) {
			w.Header().Set("Connection", "close")                         // see restrictAccess
			_ = http.NewResponseController(w).SetReadDeadline(time.Now()) // Otherwise net/http waits for the body.
			httpio.WriteError(w, api.Errorf(api.CodeForbidden,
				"the request must come from an authorized edge over TLS and be addressed to the web UI's host"))
			return
		}
		chargedConn(r.Context()).Exempt() // The edge's own budget counts its visitors, and tells them apart.
		r = r.WithContext(context.WithValue(r.Context(), throughEdgeKey{}, true))
		r.RemoteAddr = net.JoinHostPort(browser.String(), "0")
		next.ServeHTTP(w, r)
	})
}

// isForUIHost reports whether r is addressed to the UI's host name. Any port is allowed, since a load balancer may
// change it.
func isForUIHost(r *http.Request, uiHost string) bool {
	host := api.CanonicalHost((&url.URL{Host: r.Host}).Hostname())
	origin := r.Header.Get("Origin")
	if uiHost == "" || host != uiHost {
		return false
	}
	return origin == "" || origin == "https://"+r.Host
}

// cameThroughEdge reports whether acceptEdges has verified that r is for the UI's host name.
func cameThroughEdge(r *http.Request) bool { return r.Context().Value(throughEdgeKey{}) != nil }

// acceptedFor reports whether a valid token is the right kind for r. The UI's host name is reachable from the Internet
// and edges can read the traffic to that host, so only short-lived browser tokens are accepted there.
func acceptedFor(r *http.Request, token api.Token) bool {
	if cameThroughEdge(r) {
		return token.ForBrowser()
	}
	return token.Kind != api.TokenInvitation || httpapi.IsLogin(r)
}
