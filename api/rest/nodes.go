package rest

import (
	"context"

	"cube/api"
)

// ListNodes implements api.Nodes.
func (c *Client) ListNodes(ctx context.Context, q api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	return get[[]*api.NodeView](ctx, c, "/v1/nodes", q)
}

// NodeMap implements api.Nodes.
func (c *Client) NodeMap(ctx context.Context, job string, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
	v := queryValues(q)
	v.Set("job", job)
	return get[*api.NodeMap](ctx, c, "/v1/map?"+v.Encode(), api.Query{})
}

// Node implements api.Nodes.
func (c *Client) Node(ctx context.Context, id string, q api.Query) (*api.NodeView, api.ReadMeta, error) {
	return get[*api.NodeView](ctx, c, expand("/v1/nodes/{id}", id), q)
}

// NodeAllocations implements api.Nodes.
func (c *Client) NodeAllocations(ctx context.Context, id string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, expand("/v1/nodes/{id}/allocations", id), q)
}

// RemoveNode implements api.Nodes.
func (c *Client) RemoveNode(ctx context.Context, id string, r api.NodeRemoval, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/remove", id), r, w)
}

// SetNodeEligibility implements api.Nodes.
func (c *Client) SetNodeEligibility(ctx context.Context, id string, r api.EligibilityRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/eligibility", id), r, w)
}

// RefusedClients implements api.Nodes.
func (c *Client) RefusedClients(ctx context.Context, q api.Query) ([]api.RefusedClient, api.ReadMeta, error) {
	return get[[]api.RefusedClient](ctx, c, "/v1/refused-clients", q)
}

// DrainNode implements api.Nodes.
func (c *Client) DrainNode(ctx context.Context, id string, r api.DrainRequest, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/drain", id), r, w)
}

// CancelDrain implements api.Nodes.
func (c *Client) CancelDrain(ctx context.Context, id string, r api.CancelDrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/drain/cancel", id), r, w)
}

// NodeDrain implements api.Nodes.
func (c *Client) NodeDrain(ctx context.Context, id string, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
	return get[*api.DrainStatus](ctx, c, expand("/v1/nodes/{id}/drain", id), q)
}

// RenameNode implements api.Nodes.
func (c *Client) RenameNode(ctx context.Context, id string, r api.NodeRename, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/rename", id), r, w)
}
