package rest

import (
	"context"

	"cube/api"
)

// ListNodes returns the cluster's nodes, including those that are down.
func (c *Client) ListNodes(ctx context.Context, q api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	return get[[]*api.NodeView](ctx, c, "/v1/nodes", q)
}

// NodeMap returns a compact summary of all nodes. If job is not "", it also counts that job's instances on each node. A
// blocking query returns when a node or an instance changes.
func (c *Client) NodeMap(ctx context.Context, job string, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
	v := queryValues(q)
	v.Set("job", job)
	return get[*api.NodeMap](ctx, c, "/v1/map?"+v.Encode(), api.Query{})
}

// Node returns the node with the given name or ID.
func (c *Client) Node(ctx context.Context, id string, q api.Query) (*api.NodeView, api.ReadMeta, error) {
	return get[*api.NodeView](ctx, c, expand("/v1/nodes/{id}", id), q)
}

// NodeAllocations returns the instances on a node. It is paged like [Client.ListAllocations].
func (c *Client) NodeAllocations(ctx context.Context, id string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, expand("/v1/nodes/{id}/allocations", id), q)
}

// RemoveNode deletes a node, revokes its key and returns its last known state. If an old node and its replacement have
// the same name, RemoveNode resolves the name to the old node. All other methods resolve the name to the replacement.
func (c *Client) RemoveNode(ctx context.Context, id string, r api.NodeRemoval, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/remove", id), r, w)
}

// ReleaseWriteLocks lets other nodes write to the shared directories that a lost or removed node may be writing to. It
// needs the node's full ID, and the statement that its machine is off; see [api.Consent].
func (c *Client) ReleaseWriteLocks(ctx context.Context, id string, w api.WriteMeta) error {
	_, err := post[struct{}](ctx, c, expand("/v1/nodes/{id}/unlock", id), struct{}{}, w)
	return err
}

// SetNodeEligibility sets whether a node gets new instances. Those that it has keep running.
func (c *Client) SetNodeEligibility(ctx context.Context, id string, r api.EligibilityRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/eligibility", id), r, w)
}

// RefusedClients lists clients that tried to connect within the last minute but belong to a different cluster. It never
// blocks.
func (c *Client) RefusedClients(ctx context.Context, q api.Query) ([]api.RefusedClient, api.ReadMeta, error) {
	return get[[]api.RefusedClient](ctx, c, "/v1/refused-clients", q)
}

// DrainNode starts a drain or changes the current one. It returns [api.CodeConflict] if the node is down.
func (c *Client) DrainNode(ctx context.Context, id string, r api.DrainRequest, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/drain", id), r, w)
}

// CancelDrain cancels the node's drain. It returns [api.CodeConflict] if the node is not draining.
func (c *Client) CancelDrain(ctx context.Context, id string, r api.CancelDrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/drain/cancel", id), r, w)
}

// NodeDrain returns the node's drain status. A blocking query returns as soon as anything on the node changes.
func (c *Client) NodeDrain(ctx context.Context, id string, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
	return get[*api.DrainStatus](ctx, c, expand("/v1/nodes/{id}/drain", id), q)
}

// RenameNode changes a node's name. It returns [api.CodeConflict] if another node has the name.
func (c *Client) RenameNode(ctx context.Context, id string, r api.NodeRename, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/rename", id), r, w)
}
