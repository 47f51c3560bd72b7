package link

import (
	"context"
	"reflect"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/internal/protocol/rpc"
)

func (s *session) registerWithRetry(ctx context.Context) error {
	var r retrier
	for {
		err := s.register(ctx)
		if err == nil {
			return nil
		}
		if api.CodeOf(err) == api.CodeConflict {
			s.runner.Post((*runner.Loop).RegistrationRefused)
		}
		if err := r.wait(ctx, s, err); err != nil {
			return err
		}
	}
}

// register sends the node and its inventory to the servers, and stops any instances that they reject.
func (s *session) register(ctx context.Context) error {
	s.registering.Lock()
	defer s.registering.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pendingNode = nil
	}()
	items, err := s.inventory(ctx)
	if err != nil {
		return err
	}
	cluster, node := s.ClusterState(), s.cfg.Node.Describe()
	s.cfg.Outbox.SetReady(false)
	resp, err := s.sendRegistration(ctx, cluster, node, items)
	if err != nil {
		return err
	}
	restored := cluster.Cluster != "" && resp.Epoch != cluster.Epoch
	s.updateClusterState(func(c *state.Cluster) {
		c.Cluster = resp.ClusterID
		c.DataDir = s.cfg.Dir.RealPath()
		c.Epoch = resp.Epoch
		c.Index = resp.Index
		c.Network = resp.Network
		if len(resp.Servers) > 0 {
			c.Servers = resp.Servers
		}
	})
	s.ApplyNetwork()
	s.mu.Lock()
	if restored {
		s.log.Warn("cluster state was restored from a snapshot", "epoch", resp.Epoch)
		s.pollIndex = 0
	}
	if resp.Epoch < cluster.Epoch || resp.Index < cluster.Index {
		s.tableCurrent = false
	}
	s.registered, s.registeredNode = true, node
	s.avoid = resp.Avoid
	s.mu.Unlock()
	s.reconnected()
	if s.cfg.Drivers.Owner().ClusterID == "" {
		items, err = s.joinCluster(ctx, resp.ClusterID)
		if err != nil {
			return err
		}
		// The node has lost its state but still has instances. Register again to find out which of them should keep
		// running.
		if len(items) > 0 {
			s.registerAgain()
			return nil
		}
	}
	// Apply the response even if the session has ended. The servers may be waiting for an instance to stop.
	err = s.runner.PostAndWait(context.WithoutCancel(ctx), func(r *runner.Loop) {
		if resp.Resend {
			r.ReportAll()
		}
		r.ApplyDirectives(items, resp.Directives, resp.Ready)
	})
	if err != nil {
		return err
	}
	if s.shouldLeaveLeader(resp.Redirect) {
		return errLeaderBusy
	}
	return nil
}

// sendRegistration registers the node and checks the response.
func (s *session) sendRegistration(
	ctx context.Context, cluster state.Cluster, node *api.Node, items []rpc.InventoryItem,
) (*rpc.RegistrationAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var completed []api.ID
	if err := s.runner.PostAndWait(ctx, func(r *runner.Loop) { completed = r.Completed() }); err != nil {
		return nil, err
	}
	defer s.probeIfSlow()()
	resp, err := s.conn.Register(ctx, &rpc.Registration{
		Node: node, ClusterID: cluster.Cluster, Epoch: cluster.Epoch, Index: cluster.Index, Inventory: items,
		Completed: completed})
	switch {
	case err != nil:
		return nil, err
	case resp.ClusterID == "":
		return nil, api.Errorf(api.CodeUnavailable, "server %s does not belong to a cluster yet", s.addr)
	case cluster.Cluster != "" && resp.ClusterID != cluster.Cluster:
		return nil, api.Errorf(api.CodeConflict,
			"server %s belongs to cluster %s, but this node's data directory belongs to cluster %s: check the -join address, or start the client once with -new-identity", s.addr, resp.ClusterID,
			cluster.Cluster)
	case len(resp.Directives) != len(items):
		return nil, api.Errorf(api.CodeInternal, "server %s returned results for %d of %d instances", s.addr,
			len(resp.Directives), len(items))
	}
	return resp, nil
}

// joinCluster creates the drivers for the cluster that the node has just joined. The returned inventory includes the
// instances listed by those drivers.
func (s *session) joinCluster(ctx context.Context, clusterID string) ([]rpc.InventoryItem, error) {
	answered, err := s.openDrivers(clusterID)
	if err != nil {
		return nil, err
	}
	waitForDrivers(ctx, answered)
	return s.inventory(ctx)
}

func (s *session) inventory(ctx context.Context) (items []rpc.InventoryItem, err error) {
	err = s.runner.PostAndWait(ctx, func(r *runner.Loop) { items = r.Inventory() })
	return items, err
}

// RegisterIfChanged triggers re-registration if the node's description has changed.
func (l *Link) RegisterIfChanged(node *api.Node) {
	l.mu.Lock()
	changed := l.registered && node != l.pendingNode && !reflect.DeepEqual(l.registeredNode, node)
	if changed {
		l.pendingNode = node
	}
	l.mu.Unlock()
	if changed {
		l.registerAgain()
	}
}

// switchToRestoredCluster makes the node leave its cluster if the agent's own server now holds a different one. This is
// the normal result of restoring a backup on a new machine, whose client has already joined the server's empty cluster.
// The next registration joins the restored cluster under the same node ID.
//
// A node that still has instances stays where it is. Switching would mean stopping them, and the operator may have
// restored the wrong backup. This method must only be called between sessions.
func (l *Link) switchToRestoredCluster(ctx context.Context) {
	if l.cfg.RestoredCluster == nil {
		return
	}
	old, restored := l.ClusterState().Cluster, l.cfg.RestoredCluster()
	if old == "" || restored == "" || restored == old {
		return
	}
	left := false
	err := l.runner.PostAndWait(ctx, func(r *runner.Loop) { left = r.LeaveClusterIfIdle() })
	if err != nil || !left {
		return
	}
	l.log.Info("joining the restored cluster of this agent's server", "from", old, "to", restored)
	l.cfg.Drivers.SetCluster("")
	l.mu.Lock()
	l.pollIndex, l.registered, l.tableCurrent = 0, false, false
	l.mu.Unlock()
	l.updateClusterState(func(c *state.Cluster) { *c = state.Cluster{Servers: c.Servers} })
}

// ApplyNetwork passes on the saved settings of the private network. A node has none until it has joined a cluster.
func (l *Link) ApplyNetwork() {
	cluster := l.ClusterState()
	if cluster.Cluster == "" {
		return
	}
	if l.cfg.SetNetwork != nil {
		l.cfg.SetNetwork(cluster.Network)
	}
	if node := l.cfg.Node.Describe(); node != nil && node.Network != cluster.Network {
		l.cfg.Node.Update()
	}
}
