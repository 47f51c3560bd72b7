package rest

import "net/http"

// Local reports whether a request is handled by the receiving agent instead of being forwarded to the leader.
func Local(r *http.Request) bool {
	switch r.URL.Path {
	case "/v1/health", "/v1/leader", "/v1/members", "/v1/metrics", "/v1/validate", "/v1/events", "/v1/operator/leave":
		return true
	}
	return isSet(r.URL.Query(), "stale") && (r.Method == http.MethodGet || r.URL.Path == "/v1/simulate")
}

// AllowedWithoutLeader reports whether any server may handle a request when there is no leader. Operators need the peer
// list to diagnose such an outage.
func AllowedWithoutLeader(r *http.Request) bool { return r.URL.Path == "/v1/operator/raft/peers" }
