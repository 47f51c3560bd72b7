package server

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

// progressWait is how long a server has to reach the leader's applied index before it is considered behind. In a busy
// cluster, followers are always a few entries behind.
const progressWait = time.Second

// AcquireRestartLock implements api.RestartLocker.
func (s *Server) AcquireRestartLock(ctx context.Context, w api.WriteMeta) (*api.RestartLock, error) {
	if s.otherVoters() == 0 || !s.inConfiguration(s.cfg.ID) {
		return &api.RestartLock{Server: s.cfg.Name}, nil
	}
	r := &api.RestartLockRequest{Server: s.cfg.ID, Boot: s.boot, Who: w.Who, Audit: w.Audit}
	leader, self, known := s.LeaderInfo()
	switch {
	case !known:
		return nil, api.Errorf(api.CodeNoLeader, "this server has no known leader")
	case self:
		return s.GrantRestartLock(ctx, r)
	}
	return s.peer(leader.ID).GrantRestartLock(ctx, r)
}

// GrantRestartLock implements api.Peer.
func (s *Server) GrantRestartLock(ctx context.Context, r *api.RestartLockRequest) (*api.RestartLock, error) {
	w := api.WriteMeta{Who: r.Who, Audit: r.Audit}
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	// Read the lock before checking the servers. If another server acquires it in the meantime, the write fails.
	snapshot := s.machine.Snapshot()
	last := snapshot.RestartLock()
	servers := s.checkServers(ctx, snapshot.Index())
	if err := checkLockIsFree(last, r.Server, servers, s.proposer.clock.now()); err != nil {
		return nil, err
	}
	if err := checkMajorityRemains(r.Server, servers); err != nil {
		return nil, err
	}
	name := s.serverName(r.Server)
	grant := &fsm.GrantRestartLock{Server: r.Server, Boot: r.Boot, After: last.Index}
	if _, err := s.proposer.apply(grant, userOrigin(about(w, name, ""))); err != nil {
		return nil, err
	}
	s.logger.Info("granted the restart lock", "server", name)
	voters := slices.DeleteFunc(servers, func(c checkedServer) bool { return !c.voter })
	isAsking := func(c checkedServer) bool { return c.id == r.Server }
	return &api.RestartLock{Server: name, Expires: time.Unix(0, s.machine.Snapshot().RestartLock().Expires).UTC(),
		PausesWrites: len(voters) == 2 && slices.ContainsFunc(voters, isAsking)}, nil
}

// Progress implements api.Peer.
func (s *Server) Progress(ctx context.Context, index *uint64) (*api.ServerProgress, error) {
	deadline := time.Now().Add(progressWait)
	for {
		applied := s.machine.Watch(fsm.WatchKey{Table: fsm.TableAny})
		leader, _, _ := s.LeaderInfo()
		p := &api.ServerProgress{Boot: s.boot, Leader: leader.ID, Index: s.machine.Snapshot().Index()}
		if p.Index >= *index || !time.Now().Before(deadline) || !signal.Wait(ctx, applied, deadline) {
			return p, nil
		}
	}
}
