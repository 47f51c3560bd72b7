package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) rebalanceRoutes(r *router) {
	r.handle(routeRebalance, readAll(h, h.cluster.Rebalance))
	r.handle(routeBeginRebalance, writeOptions("", withoutID(h.cluster.BeginRebalance)))
	r.handle(routePlanRebalance, writeOptions("", h.planRebalance))
	r.handle(routeCancelRebalance, write(h.cancelRebalance))
}

func (h *handler) planRebalance(ctx context.Context, _ string, in api.RebalanceRequest,
	_ api.WriteMeta) (*api.RebalancePlan, error) {
	return h.cluster.PlanRebalance(ctx, in)
}

func (h *handler) cancelRebalance(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.RebalanceStatus, error) {
	return h.cluster.CancelRebalance(ctx, m)
}

// PlanRebalance implements api.Rebalances.
func (c *Client) PlanRebalance(ctx context.Context, r api.RebalanceRequest) (*api.RebalancePlan, error) {
	return post[*api.RebalancePlan](ctx, c, routePlanRebalance.path(), r, api.WriteMeta{})
}

// BeginRebalance implements api.Rebalances.
func (c *Client) BeginRebalance(ctx context.Context, r api.RebalanceRequest,
	w api.WriteMeta) (*api.RebalanceStatus, error) {
	return post[*api.RebalanceStatus](ctx, c, routeBeginRebalance.path(), r, w)
}

// CancelRebalance implements api.Rebalances.
func (c *Client) CancelRebalance(ctx context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
	return post[*api.RebalanceStatus](ctx, c, routeCancelRebalance.path(), nil, w)
}

// Rebalance implements api.Rebalances.
func (c *Client) Rebalance(ctx context.Context, q api.Query) (*api.RebalanceStatus, api.ReadMeta, error) {
	return get[*api.RebalanceStatus](ctx, c, routeRebalance.path(), q)
}
