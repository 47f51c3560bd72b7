package rest

import (
	"context"
	"net/http"
	"strconv"

	"cube/api"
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
			return struct{}{}, h.cluster.RemovePeer(ctx, param(r, "id"), m)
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

// unindexedRead returns a handler for reads that don't support blocking queries. The index header is set to the agent's
// last applied index.
func (h *handler) unindexedRead(f func(ctx context.Context) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r.Context())
		if err != nil {
			WriteError(w, err)
			return
		}
		if health, err := h.cluster.Health(r.Context()); err == nil {
			w.Header().Set(HeaderIndex, strconv.FormatUint(health.Index, 10))
		}
		writeJSON(w, http.StatusOK, v)
	}
}

// Leader implements api.Operator.
func (c *Client) Leader(ctx context.Context) (*api.Leader, error) {
	v, _, err := get[*api.Leader](ctx, c, "/v1/leader", api.Query{})
	return v, err
}

// Members implements api.Operator.
func (c *Client) Members(ctx context.Context) ([]api.Member, error) {
	v, _, err := get[[]api.Member](ctx, c, "/v1/members", api.Query{})
	return v, err
}

// ClusterStatus implements api.Operator.
func (c *Client) ClusterStatus(ctx context.Context, q api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	return get[*api.ClusterStatus](ctx, c, "/v1/status", q)
}

// RaftPeers implements api.Operator.
func (c *Client) RaftPeers(ctx context.Context) ([]api.RaftPeer, error) {
	v, _, err := get[[]api.RaftPeer](ctx, c, "/v1/operator/raft/peers", api.Query{})
	return v, err
}

// RemovePeer implements api.Operator.
func (c *Client) RemovePeer(ctx context.Context, id string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/operator/raft/peers/{id}/remove", id), struct{}{}, w)
	return err
}

// Leave implements api.Operator.
func (c *Client) Leave(ctx context.Context) error {
	_, err := post[struct{}](ctx, c, "/v1/operator/leave", struct{}{}, api.WriteMeta{})
	return err
}
