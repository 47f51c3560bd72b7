package rest

import (
	"context"

	"cube/api"
)

// PlanRebalance returns the moves that a rebalance would make, without changing anything.
func (c *Client) PlanRebalance(ctx context.Context, r api.RebalanceRequest) (*api.RebalancePlan, error) {
	return post[*api.RebalancePlan](ctx, c, "/v1/rebalance/plan", r, api.WriteMeta{})
}

// BeginRebalance starts a rebalance. If there is nothing to move, it is a no-op and returns a status with no moves. It
// returns [api.CodeConflict] if a rebalance is already in progress.
func (c *Client) BeginRebalance(ctx context.Context, r api.RebalanceRequest,
	w api.WriteMeta) (*api.RebalanceStatus, error) {
	return post[*api.RebalanceStatus](ctx, c, "/v1/rebalance", r, w)
}

// CancelRebalance cancels all pending moves but lets those already started finish. It returns [api.CodeConflict] if no
// rebalance is in progress.
func (c *Client) CancelRebalance(ctx context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
	return post[*api.RebalanceStatus](ctx, c, "/v1/rebalance/cancel", nil, w)
}

// Rebalance returns the progress or result of the latest rebalance.
func (c *Client) Rebalance(ctx context.Context, q api.Query) (*api.RebalanceStatus, api.ReadMeta, error) {
	return get[*api.RebalanceStatus](ctx, c, "/v1/rebalance", q)
}
