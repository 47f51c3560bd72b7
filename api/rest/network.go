package rest

import (
	"context"

	"cube/api"
)

// Network returns the settings of the cluster's private network, with the range filled in.
func (c *Client) Network(ctx context.Context, q api.Query) (*api.Network, api.ReadMeta, error) {
	return get[*api.Network](ctx, c, "/v1/operator/network", q)
}

// SetNetwork replaces the settings of the cluster's private network. A change fails with [api.CodeConflict] while any
// instance is placed on a node.
func (c *Client) SetNetwork(ctx context.Context, n api.Network, w api.WriteMeta) (*api.Network, error) {
	return post[*api.Network](ctx, c, "/v1/operator/network", n, w)
}
