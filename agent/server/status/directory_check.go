package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"cube/agent/server/doctor"
	"cube/agent/server/loop"
	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/model"
	"cube/internal/lib/signal"
)

// directoryInterval is short enough that whoever adds a server is still there to see the problem.
const directoryInterval = 30 * time.Second

// directoryCheck finds the servers that don't share the leader's backup directories. Backups don't notice that: with a
// directory on each server's own disk, they all succeed, but each leader only sees its own.
type directoryCheck struct {
	stores []api.BackupStore

	mu       sync.Mutex
	problems []api.Problem // guarded by mu
}

// Lead compares the servers' backup directories.
func (s *Service) Lead(l *replica.Leadership) {
	follower := &loop.Follower[*directoryCheck]{Leadership: l.Context(), Machine: s.replica.Machine(),
		Part: func(settings *api.Settings) any { return settings.Backups },
		Build: func(_ context.Context, snapshot *fsm.Snapshot) *directoryCheck {
			return &directoryCheck{stores: snapshot.Settings().Backups}
		},
		Work: s.checkDirectories}
	s.directories.Set(l, follower)
	l.Go(follower.Run)
}

func (s *Service) checkDirectories(ctx context.Context, c *directoryCheck) error {
	if !slices.ContainsFunc(c.stores, func(b api.BackupStore) bool { return !b.IsBucket() }) {
		return nil
	}
	for signal.Pause(ctx, directoryInterval) {
		problems := doctor.StoreProblems(s.askAboutDirectories(ctx))
		c.mu.Lock()
		c.problems = problems
		c.mu.Unlock()
	}
	return nil
}

// askAboutDirectories returns nil if there is only one server.
func (s *Service) askAboutDirectories(ctx context.Context) []doctor.Machine {
	peers := s.replica.Servers()
	if len(peers) < 2 {
		return nil
	}
	servers := make([]doctor.Machine, len(peers))
	var all sync.WaitGroup
	for i, peer := range peers {
		id, m := string(peer.ID), &servers[i]
		m.Name = s.replica.ServerName(id)
		m.Server.Leader = id == s.replica.ID()
		get := s.DirectoryFacts
		if !m.Server.Leader {
			get = s.peers.Peer(id).DirectoryFacts
		}
		all.Go(func() {
			askMachine(ctx, m, func(ctx context.Context) (*model.MachineFacts, error) { return get(ctx, &struct{}{}) })
		})
	}
	all.Wait()
	return servers
}

// DirectoryFacts implements rpc.Peer.
func (s *Service) DirectoryFacts(ctx context.Context, _ *struct{}) (*model.MachineFacts, error) {
	return &model.MachineFacts{Stores: s.cfg.Directories(ctx)}, nil
}

// directoryProblems returns nil unless the caller may see the stores' addresses.
func (s *Service) directoryProblems(ctx context.Context) []api.Problem {
	l := s.replica.Leadership()
	if l == nil || !api.PermissionsFrom(ctx).SeesAll() {
		return nil
	}
	c := s.directories.Get(l).Current()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.problems
}
