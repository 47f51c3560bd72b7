package httpapi

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) rebalanceRoutes(service api.Rebalances) []Route {
	return []Route{{
		Pattern: "GET /v1/rebalance", summary: "Get the latest rebalance",
		Capability: api.CapRead, Scope: ScopeCluster, Action: "rebalance.read",
		handler: readAll(h, service.Rebalance),
	}, {
		Pattern: "POST /v1/rebalance", summary: "Start a rebalance",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "rebalance.start",
		handler: writeOptions("", withoutID(service.BeginRebalance)),
	}, {
		Pattern: "POST /v1/rebalance/plan", summary: "Preview a rebalance",
		Capability: api.CapRead, Scope: ScopeCluster, Action: "rebalance.plan",
		signature: service.PlanRebalance,
		handler:   writeOptions("", planRebalance(service)),
	}, {
		Pattern: "POST /v1/rebalance/cancel", summary: "Cancel a rebalance",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "rebalance.cancel",
		signature: service.CancelRebalance,
		handler:   write(cancelRebalance(service)),
	}}
}

func planRebalance(service api.Rebalances) writeFunc[api.RebalanceRequest, *api.RebalancePlan] {
	return func(ctx context.Context, _ string, in api.RebalanceRequest, _ api.WriteMeta) (*api.RebalancePlan, error) {
		return service.PlanRebalance(ctx, in)
	}
}

func cancelRebalance(service api.Rebalances) requestFunc[*api.RebalanceStatus] {
	return func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.RebalanceStatus, error) {
		return service.CancelRebalance(ctx, m)
	}
}
