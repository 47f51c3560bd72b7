package rest

import (
	"context"

	"cube/api"
)

// PlanRebalance implements api.Rebalances.
func (c *Client) PlanRebalance(ctx context.Context, r api.RebalanceRequest) (*api.RebalancePlan, error) {
	return post[*api.RebalancePlan](ctx, c, "/v1/rebalance/plan", r, api.WriteMeta{})
}

// BeginRebalance implements api.Rebalances.
func (c *Client) BeginRebalance(ctx context.Context, r api.RebalanceRequest,
	w api.WriteMeta) (*api.RebalanceStatus, error) {
	return post[*api.RebalanceStatus](ctx, c, "/v1/rebalance", r, w)
}

// CancelRebalance implements api.Rebalances.
func (c *Client) CancelRebalance(ctx context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
	return post[*api.RebalanceStatus](ctx, c, "/v1/rebalance/cancel", nil, w)
}

// Rebalance implements api.Rebalances.
func (c *Client) Rebalance(ctx context.Context, q api.Query) (*api.RebalanceStatus, api.ReadMeta, error) {
	return get[*api.RebalanceStatus](ctx, c, "/v1/rebalance", q)
}
