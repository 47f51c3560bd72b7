package rest

import (
	"context"
	"net/http"
	"strconv"

	"cube/api"
)

func (h *handler) operatorRoutes(r *router) {
	r.handle(routeHealth, h.health)
	r.handle(routeLeader, h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.Leader(ctx) }))
	r.handle(routeMembers, h.unindexedRead(func(ctx context.Context) (any, error) {
		m, err := h.cluster.Members(ctx)
		if m == nil {
			m = []api.Member{}
		}
		return m, err
	}))
	r.handle(routeStatus, readAll(h, h.cluster.ClusterStatus))
	r.handle(routeDoctor, h.diagnose)
	r.handle(routeSearch, h.search)
	r.handle(routePeers, h.unindexedRead(func(ctx context.Context) (any, error) {
		p, err := h.cluster.RaftPeers(ctx)
		if p == nil {
			p = []api.RaftPeer{}
		}
		return p, err
	}))
	r.handle(routeRemovePeer,
		write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, h.cluster.RemovePeer(ctx, param(r, "id"), m)
		}))
	r.handle(routeLeave, write(func(ctx context.Context, r *http.Request, _ api.WriteMeta) (struct{}, error) {
		return struct{}{}, h.cluster.Leave(ctx)
	}))
	r.handleAudited(routeSnapshot, h.saveSnapshot)
	r.handle(routeRestore, h.restoreSnapshot)
}

// unindexedRead returns a handler for reads that don't support blocking queries. The index header is set to the agent's
// last applied index.
func (h *handler) unindexedRead(f func(ctx context.Context) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r.Context())
		if err != nil {
			writeError(w, err)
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
	v, _, err := get[*api.Leader](ctx, c, routeLeader.path(), api.Query{})
	return v, err
}

// Members implements api.Operator.
func (c *Client) Members(ctx context.Context) ([]api.Member, error) {
	v, _, err := get[[]api.Member](ctx, c, routeMembers.path(), api.Query{})
	return v, err
}

// ClusterStatus implements api.Operator.
func (c *Client) ClusterStatus(ctx context.Context, q api.Query) (*api.ClusterStatus, api.ReadMeta, error) {
	return get[*api.ClusterStatus](ctx, c, routeStatus.path(), q)
}

// RaftPeers implements api.Operator.
func (c *Client) RaftPeers(ctx context.Context) ([]api.RaftPeer, error) {
	v, _, err := get[[]api.RaftPeer](ctx, c, routePeers.path(), api.Query{})
	return v, err
}

// RemovePeer implements api.Operator.
func (c *Client) RemovePeer(ctx context.Context, id string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, routeRemovePeer.path(id), struct{}{}, w)
	return err
}

// Leave implements api.Operator.
func (c *Client) Leave(ctx context.Context) error {
	_, err := post[struct{}](ctx, c, routeLeave.path(), struct{}{}, api.WriteMeta{})
	return err
}
