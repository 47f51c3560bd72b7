package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

const patternHealth = "GET /v1/health"

func (h *handler) operatorRoutes() []Route {
	return []Route{{
		Pattern: patternHealth, summary: "Check the agent's health",
		Scope: ScopeCaller, Action: "cluster.health", forwarding: neverForward,
		signature: api.Cluster.Health,
		handler:   http.HandlerFunc(h.health),
	}, {
		Pattern: "GET /v1/leader", summary: "Get the leader",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read", forwarding: neverForward,
		signature: api.Cluster.Leader,
		handler:   h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.Leader(ctx) }),
	}, {
		Pattern: "GET /v1/members", summary: "List the agents in the gossip pool",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read", forwarding: neverForward,
		signature: api.Cluster.Members,
		handler: h.unindexedRead(func(ctx context.Context) (any, error) {
			m, err := h.cluster.Members(ctx)
			if m == nil {
				m = []api.Member{}
			}
			return m, err
		}),
	}, {
		Pattern: "GET /v1/status", summary: "Get the cluster's status",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read",
		handler: readAll(h, h.cluster.ClusterStatus),
	}, {
		Pattern: "GET /v1/operator/doctor", summary: "Check all servers and nodes",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "cluster.doctor", forwarding: forwardIfPossible,
		signature: api.Cluster.Diagnose, query: "ignore:array",
		handler: http.HandlerFunc(h.diagnose),
	}, {
		Pattern: "GET /v1/search", summary: "Search jobs, nodes, instances and routes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.search",
		signature: api.Cluster.Search, query: "q stale:boolean", neverBlocks: true,
		handler: http.HandlerFunc(h.search),
	}, {
		Pattern: "GET /v1/operator/raft/peers", summary: "List the Raft peers",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read", forwarding: forwardIfPossible,
		signature: api.Cluster.RaftPeers,
		handler: h.unindexedRead(func(ctx context.Context) (any, error) {
			p, err := h.cluster.RaftPeers(ctx)
			if p == nil {
				p = []api.RaftPeer{}
			}
			return p, err
		}),
	}, {
		Pattern: "POST /v1/operator/raft/peers/{id}/remove", summary: "Remove a dead server",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.remove",
		signature: api.Cluster.RemovePeer,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.RemovePeer(ctx, httpio.Param(r, "id"), m)
		}),
	}, {
		Pattern: "POST /v1/operator/leave", summary: "Make this server leave the cluster",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.leave", forwarding: neverForward,
		signature: api.Cluster.Leave,
		handler: write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.Leave(ctx)
		}),
	}, {
		Pattern: "GET /v1/operator/snapshot", summary: "Download a snapshot",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "snapshot.save", sensitive: true,
		signature: api.Cluster.SaveSnapshot, media: mediaBinary,
		handler: http.HandlerFunc(h.saveSnapshot),
	}, {
		Pattern: "PUT /v1/operator/snapshot", summary: "Restore a snapshot",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "snapshot.restore",
		signature: api.Cluster.RestoreSnapshot, body: rawBody,
		handler: http.HandlerFunc(h.restoreSnapshot),
	}}
}

// health responds with 200 if the agent has a known leader and 503 otherwise. The body has the same format in both
// cases.
func (h *handler) health(w http.ResponseWriter, r *http.Request) {
	v, err := h.cluster.Health(r.Context())
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	status := http.StatusOK
	if v.Leader == "" {
		status = http.StatusServiceUnavailable
	}
	w.Header().Set(rest.HeaderIndex, strconv.FormatUint(v.Index, 10))
	httpio.WriteJSON(w, status, v)
}

// WriteHealthStatus responds to an anonymous health check, such as one from a load balancer. The response reveals only
// whether the agent is healthy.
func WriteHealthStatus(w http.ResponseWriter, healthy bool) {
	type body struct{ Status string }
	if healthy {
		httpio.WriteJSON(w, http.StatusOK, body{"ok"})
	} else {
		httpio.WriteJSON(w, http.StatusServiceUnavailable, body{"unavailable"})
	}
}

func (h *handler) diagnose(w http.ResponseWriter, r *http.Request) {
	report, err := h.cluster.Diagnose(r.Context(), api.DoctorRequest{Ignore: r.URL.Query()["ignore"]})
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	httpio.WriteJSON(w, http.StatusOK, report)
}

func (h *handler) search(w http.ResponseWriter, r *http.Request) {
	v := r.URL.Query()
	results, meta, err := h.cluster.Search(r.Context(), v.Get("q"), api.Query{Stale: httpio.IsSet(v, "stale")})
	var body []byte
	if err == nil {
		body, err = httpio.EncodeJSON(append([]api.SearchResult{}, results...))
	}
	if err != nil {
		httpio.WriteError(w, err)
		return
	}
	response{body, meta}.send(w)
}

func (h *handler) restartLockRoutes() []Route {
	return []Route{{
		Pattern: "POST /v1/operator/restart-lock", summary: "Acquire the restart lock for this server",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.restart-lock", forwarding: neverForward,
		signature: api.Cluster.AcquireRestartLock,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.RestartLock, error) {
			return h.cluster.AcquireRestartLock(ctx, m)
		}),
	}}
}

func (h *handler) notifyRoutes() []Route {
	return []Route{{
		Pattern: "POST /v1/operator/notify/test", summary: "Send a test notification",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "notify.test",
		handler: writeBody("", withoutID(h.cluster.SendTestNotification)),
	}}
}
