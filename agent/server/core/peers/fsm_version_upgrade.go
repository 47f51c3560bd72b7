package peers

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// raiseRetry is how long to wait before retrying an FSM version upgrade if a server didn't confirm that it supports the
// new version.
const raiseRetry = 5 * time.Second

// fsmVersionUpgrade tracks an upgrade to a newer FSM version. The upgrade may not have been applied yet.
type fsmVersionUpgrade struct {
	confirming sync.Mutex
	to         atomic.Uint32
}

// RequiredFSMVersion returns the FSM version that other servers must support in order to connect to this server.
func (s *Service) RequiredFSMVersion() uint16 {
	return max(s.replica.FSMVersion(), uint16(s.upgrade.to.Load()), 1)
}

// raiseFSMVersion raises the cluster's FSM version whenever all servers support a newer one. It returns once the
// cluster has reached the latest version that this build supports.
func (s *Service) raiseFSMVersion(ctx context.Context) error {
	for {
		gossip := s.roster.Changed.Wait()
		if err := s.TryRaiseFSMVersion(ctx); err != nil || s.replica.FSMVersion() == fsm.LatestVersion {
			return err
		}
		if !signal.Wait(ctx, gossip, time.Now().Add(raiseRetry)) {
			return nil
		}
	}
}

// TryRaiseFSMVersion switches to the highest FSM version that all servers support. It only fails if the write does.
func (s *Service) TryRaiseFSMVersion(ctx context.Context) error {
	version, before := s.commonFSMVersion(), s.replica.FSMVersion()
	if version <= before {
		return nil
	}
	if err := s.RequireFSMVersion(ctx, version); err != nil {
		s.logger.Warn("cannot switch to a new FSM version yet, retrying", "error", err)
		return nil
	}
	if _, err := s.replica.Apply(&fsm.RaiseFSMVersion{Version: version}, replica.LoopOrigin("lead")); err != nil {
		return err
	}
	if before > 0 { // A new cluster has nothing to switch from.
		s.logger.Info("switched to a new FSM version", "state_version", fsm.StateVersion(version))
	}
	return nil
}

// commonFSMVersion returns the highest FSM version that every server advertises through gossip. Non-voters are included
// because they also apply the log.
func (s *Service) commonFSMVersion() uint16 {
	version := fsm.LatestVersion
	lacks := func(peer raft.Server) bool {
		m, _ := s.roster.Server(string(peer.ID))
		if string(peer.ID) == s.replica.ID() {
			return false
		}
		return m.Status != api.MemberAlive || !fsm.Compatible(m.StateVersions, version)
	}
	for version > 1 && slices.ContainsFunc(s.replica.Servers(), lacks) {
		version--
	}
	return version
}

// RequireFSMVersion ensures that this server only sends further log entries to servers that support the given FSM
// version. It can't rely on gossip, which may not reflect a recent downgrade. Instead, it starts requiring the version
// on new connections and then dials every server. If any dial fails, it restores the previous requirement.
func (s *Service) RequireFSMVersion(ctx context.Context, version uint16) error {
	if version <= max(s.replica.FSMVersion(), 1) {
		return nil
	}
	s.upgrade.confirming.Lock()
	defer s.upgrade.confirming.Unlock()
	before := s.upgrade.to.Load()
	s.upgrade.to.Store(max(before, uint32(version)))
	for _, peer := range s.replica.Servers() {
		if string(peer.ID) == s.replica.ID() {
			continue
		}
		if err := s.Reach(ctx, string(peer.ID)); err != nil {
			s.upgrade.to.Store(before)
			return err
		}
	}
	return nil
}
