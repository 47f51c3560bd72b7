package rest

import "net/http"

// Local reports whether the agent that receives a request answers it directly, without involving the leader.
func Local(r *http.Request) bool {
	switch r.URL.Path {
	case "/v1/health", "/v1/leader", "/v1/members", "/v1/metrics", "/v1/validate", "/v1/events", "/v1/operator/leave":
		return true
	}
	return isSet(r.URL.Query(), "stale") && (r.Method == http.MethodGet || r.URL.Path == "/v1/simulate")
}

// AllowedWithoutLeader reports whether any server may answer a request while there is no leader. Users need the list of
// servers to find out why there is none.
func AllowedWithoutLeader(r *http.Request) bool { return r.URL.Path == "/v1/operator/raft/peers" }
