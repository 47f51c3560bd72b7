package rest

import (
	"context"

	"cube/api"
)

// Network returns the settings of the cluster's private network, with the range filled in.
func (c *Client) Network(ctx context.Context, q api.Query) (*api.Network, api.ReadMeta, error) {
	return get[*api.Network](ctx, c, "/v1/operator/network", q)
}
