package httpapi

import (
	"net/http"
	"strings"
	"sync"

	"cube/internal/lib/httpio"
)

// forwarding says when a server passes a route's requests to the leader. By default, it forwards everything except
// stale GET requests. The other values apply to all methods of a path, which must have no parameter.
type forwarding int

const (
	neverForward       forwarding = iota + 1
	forwardUnlessStale            // for a POST request that only reads
	forwardIfPossible             // serve the request locally if there is no leader
)

var forwardingByPath = sync.OnceValue(func() map[string]forwarding {
	paths := map[string]forwarding{}
	for _, r := range Routes() {
		if r.forwarding != 0 {
			_, path, _ := strings.Cut(r.Pattern, " ")
			paths[path] = r.forwarding
		}
	}
	return paths
})

// Local reports whether r should be handled by the receiving agent rather than forwarded to the leader.
func Local(r *http.Request) bool {
	f := forwardingByPath()[r.URL.Path]
	if f == neverForward {
		return true
	}
	mayBeStale := r.Method == http.MethodGet || f == forwardUnlessStale
	return httpio.IsSet(r.URL.Query(), "stale") && mayBeStale
}

// AllowedWithoutLeader reports whether r can be served by any server while the cluster has no leader. This applies to
// the peer list and the doctor, which operators need to diagnose the outage.
func AllowedWithoutLeader(r *http.Request) bool {
	return forwardingByPath()[r.URL.Path] == forwardIfPossible
}
