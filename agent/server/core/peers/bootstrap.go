package peers

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/members"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// MaybeBootstrap bootstraps a new cluster if this server is eligible to do so. It rechecks on every gossip change and
// blocks until the server has Raft state or ctx is done.
func (s *Service) MaybeBootstrap(ctx context.Context) error {
	last := ""
	for !s.replica.Raft().HadState && s.replica.Raft().LastIndex() == 0 {
		gossip := s.roster.Changed.Wait()
		self := api.Member{ID: s.replica.ID(), Name: s.replica.Name(), RPCAddr: s.replica.Address(),
			Expect: s.cfg.BootstrapExpect}
		peers, reason := members.BootstrapPeers(self, s.cfg.Joining, s.roster.Servers())
		if s.credentials.Joined() {
			// This server has been accepted into a cluster, so it can no longer trust gossip: any node can send gossip
			// messages.
			peers, reason = nil, "waiting for the leader to add this server to the cluster"
		}
		if len(peers) != 1 && s.refusedByAny(ctx) {
			peers, reason = nil, "waiting until all servers run compatible builds of Cube"
		}
		if len(peers) > 0 {
			return s.bootstrap(peers)
		}
		if reason != last {
			s.logger.Info(reason)
			last = reason
		}
		select {
		case <-gossip:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

func (s *Service) bootstrap(peers []api.Member) error {
	var servers []raft.Server
	for _, m := range peers {
		if m.RPCAddr == "" {
			return api.Errorf(api.CodeInternal, "server %s has no RPC address", m.Name)
		}
		servers = append(servers, raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.RPCAddr),
			Suffrage: raft.Voter})
	}
	err := s.replica.Raft().Bootstrap(servers)
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil // another server bootstrapped the cluster first
	}
	if err == nil {
		s.logger.Info("bootstrapped a new cluster", "servers", len(servers))
	}
	return err
}

// AdvertiseClusterID keeps the cluster ID in this server's gossip metadata up to date until ctx is done.
func (s *Service) AdvertiseClusterID(ctx context.Context) error {
	last := "nothing yet"
	for {
		entries := s.replica.Watch(fsm.WatchKey{Table: fsm.TableAny})
		jobs := s.replica.Watch(fsm.WatchKey{Table: fsm.TableJobs})
		id := s.replica.Snapshot().ClusterID()
		hasState := id != "" || s.replica.Raft().HadState
		if hasState && id != last {
			s.cfg.Gossip.Update(func(self *api.Member) { self.ClusterID, self.HasState = id, true })
			last = id
		}
		changed := entries
		if id != "" {
			// Once the ID is set, only a snapshot restore can change it, so there is no need to wake up for every log
			// entry. A restore triggers all watches, so it is enough to watch the jobs table, which changes less often.
			changed = jobs
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return nil
		}
	}
}
