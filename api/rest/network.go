package rest

import (
	"context"

	"cube/api"
)

// Network implements api.Nodes.
func (c *Client) Network(ctx context.Context, q api.Query) (*api.Network, api.ReadMeta, error) {
	return get[*api.Network](ctx, c, "/v1/operator/network", q)
}

// SetNetwork implements api.Nodes.
func (c *Client) SetNetwork(ctx context.Context, n api.Network, w api.WriteMeta) (*api.Network, error) {
	return post[*api.Network](ctx, c, "/v1/operator/network", n, w)
}
