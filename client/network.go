package client

import (
	"context"

	"cube/api"
)

// applyNetwork passes on the saved settings of the private network. A node has none until it has joined a cluster.
func (c *Client) applyNetwork() {
	cluster := c.link.clusterState()
	if cluster.Cluster == "" {
		return
	}
	if c.cfg.SetNetwork != nil {
		c.cfg.SetNetwork(cluster.Network)
	}
	if node := c.node.Describe(); node != nil && node.Network != cluster.Network {
		c.node.Update()
	}
}

// SetEdgeMode implements rpc.Worker.
func (c *Client) SetEdgeMode(ctx context.Context, mode api.EdgeMode) error {
	if c.cfg.SetEdgeMode == nil {
		return api.Errorf(api.CodeNotSupported, "node %s has no edge process", c.cfg.Name)
	}
	defer c.FingerprintSoon()
	return c.cfg.SetEdgeMode(ctx, mode)
}
