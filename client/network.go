package client

// applyNetwork passes on the saved settings of the private network. A node has none until it has joined a cluster.
func (c *Client) applyNetwork() {
	cluster := c.link.clusterState()
	if cluster.Cluster == "" {
		return
	}
	if c.cfg.SetNetwork != nil {
		c.cfg.SetNetwork(cluster.Network)
	}
	if node := c.describe(); node != nil && node.Network != cluster.Network {
		c.updateNode()
	}
}
