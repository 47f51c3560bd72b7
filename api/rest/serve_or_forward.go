package rest

import "net/http"

// Local reports whether r should be handled by the receiving agent rather than forwarded to the leader.
func Local(r *http.Request) bool {
	switch r.URL.Path {
	case "/v1/health", "/v1/leader", "/v1/members", "/v1/metrics", "/v1/events":
		return true
	case "/v1/operator/leave", "/v1/operator/restart-lock":
		return true
	case "/v1/validate", "/v1/fmt", "/v1/variables", "/v1/openapi.json":
		return true
	}
	return isSet(r.URL.Query(), "stale") && (r.Method == http.MethodGet || r.URL.Path == "/v1/simulate")
}

// AllowedWithoutLeader reports whether r can be served by any server while the cluster has no leader. This applies to
// the peer list and the doctor, which operators need to diagnose the outage.
func AllowedWithoutLeader(r *http.Request) bool {
	return r.URL.Path == "/v1/operator/raft/peers" || r.URL.Path == "/v1/operator/doctor"
}
