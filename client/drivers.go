package client

import (
	"context"
	"sync/atomic"
	"time"

	"cube/client/core/runner"
)

// adoptTimeout limits how long the first registration waits for the drivers to list their instances. On timeout, the
// node registers using the data in state.db and re-registers once the slow driver responds.
const adoptTimeout = 5 * time.Second

// joinCluster recreates the drivers after the first registration, once the cluster ID is known. The returned channel is
// closed when every driver has tried to list its instances.
func (c *Client) joinCluster(clusterID string) (<-chan struct{}, error) {
	if err := c.drivers.Close(); err != nil {
		c.log.Warn("failed to close drivers after initial fingerprinting", "error", err)
	}
	c.drivers.SetCluster(clusterID)
	c.node.ClusterChanged()
	if err := c.drivers.Open(); err != nil {
		return nil, err
	}
	return c.startDrivers(), nil
}

// startDrivers passes the drivers to the runner, which adopts their instances. The returned channel is closed when
// every driver has tried once to list its instances.
func (c *Client) startDrivers() <-chan struct{} {
	list, _ := c.drivers.All()
	cluster := c.drivers.Owner().ClusterID
	listed := make(chan struct{})
	waiting := int64(len(list))
	if waiting == 0 {
		close(listed)
	}
	c.runner.Post(func(r *runner.Loop) {
		r.UseDrivers(list, cluster, func() {
			if atomic.AddInt64(&waiting, -1) == 0 {
				close(listed)
			}
		})
	})
	return listed
}

// waitForDrivers waits up to adoptTimeout for the drivers to list their instances.
func (c *Client) waitForDrivers(ctx context.Context, listed <-chan struct{}) {
	t := time.NewTimer(adoptTimeout)
	defer t.Stop()
	select {
	case <-listed:
	case <-t.C:
	case <-ctx.Done():
	}
}
