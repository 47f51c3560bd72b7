package link

import (
	"context"
	"sync/atomic"
	"time"

	"cube/client/core/runner"
)

// adoptTimeout limits how long the first registration waits for the drivers to list their instances. On timeout, the
// node registers using the data in state.db and re-registers once the slow driver responds.
const adoptTimeout = 5 * time.Second

// AdoptInstances lets the drivers take over the instances that a previous agent has left. Call it before Run. A new
// node has none, and starts its drivers after its first registration.
func (l *Link) AdoptInstances(ctx context.Context) {
	if l.cfg.Drivers.Owner().ClusterID != "" {
		waitForDrivers(ctx, l.startDrivers())
	}
}

// openDrivers recreates the drivers after the first registration, once the cluster ID is known. The returned channel is
// closed when every driver has tried to list its instances.
func (l *Link) openDrivers(clusterID string) (<-chan struct{}, error) {
	if err := l.cfg.Drivers.Close(); err != nil {
		l.log.Warn("failed to close drivers after initial fingerprinting", "error", err)
	}
	l.cfg.Drivers.SetCluster(clusterID)
	l.cfg.Node.ClusterChanged()
	if err := l.cfg.Drivers.Open(); err != nil {
		return nil, err
	}
	return l.startDrivers(), nil
}

// startDrivers passes the drivers to the runner, which adopts their instances. The returned channel is closed when
// every driver has tried once to list its instances.
func (l *Link) startDrivers() <-chan struct{} {
	list, _ := l.cfg.Drivers.All()
	cluster := l.cfg.Drivers.Owner().ClusterID
	listed := make(chan struct{})
	waiting := int64(len(list))
	if waiting == 0 {
		close(listed)
	}
	l.runner.Post(func(r *runner.Loop) {
		r.UseDrivers(list, cluster, func() {
			if atomic.AddInt64(&waiting, -1) == 0 {
				close(listed)
			}
		})
	})
	return listed
}

// waitForDrivers waits up to adoptTimeout for the drivers to list their instances.
func waitForDrivers(ctx context.Context, listed <-chan struct{}) {
	t := time.NewTimer(adoptTimeout)
	defer t.Stop()
	select {
	case <-listed:
	case <-t.C:
	case <-ctx.Done():
	}
}
