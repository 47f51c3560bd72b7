package httpapi

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) rebalanceRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/rebalance", summary: "Get the latest rebalance",
		Capability: api.CapRead, Scope: ScopeCluster, Action: "rebalance.read",
		handler: readAll(h, h.cluster.Rebalance),
	}, {
		Pattern: "POST /v1/rebalance", summary: "Start a rebalance",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "rebalance.start",
		handler: writeOptions("", withoutID(h.cluster.BeginRebalance)),
	}, {
		Pattern: "POST /v1/rebalance/plan", summary: "Preview a rebalance",
		Capability: api.CapRead, Scope: ScopeCluster, Action: "rebalance.plan",
		signature: api.Cluster.PlanRebalance,
		handler:   writeOptions("", h.planRebalance),
	}, {
		Pattern: "POST /v1/rebalance/cancel", summary: "Cancel a rebalance",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "rebalance.cancel",
		signature: api.Cluster.CancelRebalance,
		handler:   write(h.cancelRebalance),
	}}
}

func (h *handler) planRebalance(ctx context.Context, _ string, in api.RebalanceRequest,
	_ api.WriteMeta) (*api.RebalancePlan, error) {
	return h.cluster.PlanRebalance(ctx, in)
}

func (h *handler) cancelRebalance(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.RebalanceStatus, error) {
	return h.cluster.CancelRebalance(ctx, m)
}
