package membership

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// progressWait is how long a server has to reach the leader's applied index before it is considered behind. In a busy
// cluster, followers are always a few entries behind.
const progressWait = time.Second

// AcquireRestartLock implements api.Servers.
func (s *Service) AcquireRestartLock(ctx context.Context, w api.WriteMeta) (*api.RestartLock, error) {
	if len(s.replica.OtherVoters()) == 0 || !s.replica.InConfiguration(s.replica.ID()) {
		return &api.RestartLock{Server: s.replica.Name()}, nil
	}
	r := &rpc.RestartLockRequest{Server: s.replica.ID(), Boot: s.replica.Boot(), Who: w.Who, Audit: w.Audit}
	leader, self, known := s.replica.LeaderInfo()
	switch {
	case !known:
		return nil, api.Errorf(api.CodeNoLeader, "this server has no known leader")
	case self:
		return s.GrantRestartLock(ctx, r)
	}
	return s.peers.Peer(leader.ID).GrantRestartLock(ctx, r)
}

// GrantRestartLock implements rpc.Peer.
func (s *Service) GrantRestartLock(ctx context.Context, r *rpc.RestartLockRequest) (*api.RestartLock, error) {
	w := api.WriteMeta{Who: r.Who, Audit: r.Audit}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	// Read the lock before checking the servers. If another server acquires it in the meantime, the write fails.
	snapshot := s.replica.Snapshot()
	last := snapshot.RestartLock()
	servers := s.checkServers(ctx, snapshot.Index())
	if err := checkLockIsFree(last, r.Server, servers, s.replica.Now()); err != nil {
		return nil, err
	}
	if err := checkMajorityRemains(r.Server, servers); err != nil {
		return nil, err
	}
	name := s.replica.ServerName(r.Server)
	grant := &fsm.GrantRestartLock{Server: r.Server, Boot: r.Boot, After: last.Index}
	if _, err := s.replica.Apply(grant, replica.UserOrigin(auditlog.About(w, name, ""))); err != nil {
		return nil, err
	}
	s.logger.Info("granted the restart lock", "server", name)
	voters := slices.DeleteFunc(servers, func(c checkedServer) bool { return !c.voter })
	isAsking := func(c checkedServer) bool { return c.id == r.Server }
	return &api.RestartLock{Server: name, Expires: time.Unix(0, s.replica.Snapshot().RestartLock().Expires).UTC(),
		PausesWrites: len(voters) == 2 && slices.ContainsFunc(voters, isAsking)}, nil
}

// Progress implements rpc.Peer.
func (s *Service) Progress(ctx context.Context, index *uint64) (*model.ServerProgress, error) {
	deadline := time.Now().Add(progressWait)
	for {
		applied := s.replica.Watch(fsm.WatchKey{Table: fsm.TableAny})
		leader, _, _ := s.replica.LeaderInfo()
		p := &model.ServerProgress{Boot: s.replica.Boot(), Leader: leader.ID, Index: s.replica.Snapshot().Index()}
		if p.Index >= *index {
			return p, nil
		}
		if !time.Now().Before(deadline) || !signal.Wait(ctx, applied, deadline) {
			return p, nil
		}
	}
}

// checkLockIsFree returns an error if a server other than the requester still holds the restart lock.
func checkLockIsFree(last fsm.RestartLock, asking string, servers []checkedServer, now int64) error {
	i := slices.IndexFunc(servers, func(c checkedServer) bool { return c.id == last.Server })
	held := i >= 0 && now < last.Expires
	if !held || last.Server == asking {
		return nil
	}
	if holder := servers[i]; holder.problem != "" || holder.boot == last.Boot {
		return api.Errorf(api.CodeConflict, "server %s holds the restart lock", holder.name)
	}
	return nil
}

// checkMajorityRemains returns an error unless the cluster can commit writes without the requesting server. A two-voter
// cluster always loses quorum during a restart, so either voter may restart as long as the other is healthy.
func checkMajorityRemains(asking string, servers []checkedServer) error {
	voters, healthy := 0, 0
	var problems []string
	for _, c := range servers {
		if !c.voter {
			continue
		}
		voters++
		if c.id == asking {
			continue
		}
		if c.problem == "" {
			healthy++
		} else {
			problems = append(problems, c.name+" "+c.problem)
		}
	}
	if healthy > voters/2 || len(problems) == 0 {
		return nil
	}
	return api.Errorf(api.CodeConflict, "the cluster would lose its majority, because server %s",
		strings.Join(problems, " and server "))
}

// checkedServer is a server in the Raft configuration, along with the result of its health check.
type checkedServer struct {
	id, name string
	voter    bool
	boot     uint64
	problem  string // text to follow "server NAME"; "" if the server is healthy and has caught up
}

// checkServers asks every server whether it follows this leader and has applied the log up to index. Gossip is not
// sufficient, because it takes seconds to detect a failure and doesn't track replication progress.
func (s *Service) checkServers(ctx context.Context, index uint64) []checkedServer {
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	peers := s.replica.Servers()
	servers := make([]checkedServer, len(peers))
	var checks sync.WaitGroup
	for i, peer := range peers {
		checks.Go(func() { servers[i] = s.checkServer(ctx, peer, index) })
	}
	checks.Wait()
	return servers
}

func (s *Service) checkServer(ctx context.Context, peer raft.Server, index uint64) checkedServer {
	c := checkedServer{id: string(peer.ID), name: s.replica.ServerName(string(peer.ID)),
		voter: peer.Suffrage == raft.Voter}
	var server rpc.RestartPeer = s
	if c.id != s.replica.ID() {
		server = s.peers.Peer(c.id)
	}
	progress, err := server.Progress(ctx, &index)
	if err != nil {
		c.problem = "is not responding"
		return c
	}
	c.boot = progress.Boot
	if progress.Leader != s.replica.ID() || progress.Index < index {
		c.problem = "has not caught up with the leader"
	}
	return c
}
