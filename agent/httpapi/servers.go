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

func (h *handler) serverRoutes(service api.Servers) []Route {
	return []Route{{
		Pattern: patternHealth, summary: "Check the agent's health",
		Scope: ScopeCaller, Action: "cluster.health", forwarding: neverForward,
		signature: service.Health,
		handler:   health(service),
	}, {
		Pattern: "GET /v1/leader", summary: "Get the leader",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read", forwarding: neverForward,
		signature: service.Leader,
		handler:   h.unindexedRead(func(r *http.Request) (any, error) { return service.Leader(r.Context()) }),
	}, {
		Pattern: "GET /v1/members", summary: "List the agents in the gossip pool",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read", forwarding: neverForward,
		signature: service.Members,
		handler: h.unindexedRead(func(r *http.Request) (any, error) {
			m, err := service.Members(r.Context())
			if m == nil {
				m = []api.Member{}
			}
			return m, err
		}),
	}, {
		Pattern: "GET /v1/operator/raft/peers", summary: "List the Raft peers",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.read", forwarding: forwardIfPossible,
		signature: service.RaftPeers,
		handler: h.unindexedRead(func(r *http.Request) (any, error) {
			p, err := service.RaftPeers(r.Context())
			if p == nil {
				p = []api.RaftPeer{}
			}
			return p, err
		}),
	}, {
		Pattern: "POST /v1/operator/raft/peers/{id}/remove", summary: "Remove a server",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.remove",
		handler: writeOptions("id",
			func(ctx context.Context, id string, r api.ServerRemoval, m api.WriteMeta) (struct{}, error) {
				return struct{}{}, service.RemovePeer(ctx, id, r, m)
			}),
	}, {
		Pattern: "POST /v1/operator/leave", summary: "Make this server leave the cluster",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.leave", forwarding: neverForward,
		signature: service.Leave,
		handler: write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.Leave(ctx)
		}),
	}, {
		Pattern: "POST /v1/operator/raft/recover", summary: "Go on with this server alone",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.recover", forwarding: neverForward,
		signature: service.ContinueAlone,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.ContinueAlone(ctx, m)
		}),
	}, {
		Pattern: "POST /v1/operator/restart-lock", summary: "Acquire the restart lock for this server",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "server.restart-lock", forwarding: neverForward,
		signature: service.AcquireRestartLock,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.RestartLock, error) {
			return service.AcquireRestartLock(ctx, m)
		}),
	}}
}

// health responds with 200 if the agent has a known leader and 503 otherwise. The body has the same format in both
// cases.
func health(service api.Servers) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := service.Health(r.Context())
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
