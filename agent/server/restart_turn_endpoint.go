package server

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

// progressWait is how long a server may take to apply what the leader has applied, and still count as caught up. A
// follower of a busy leader is always a few entries behind.
const progressWait = time.Second

// TakeRestartTurn implements api.RestartTurns.
func (s *Server) TakeRestartTurn(ctx context.Context, w api.WriteMeta) (*api.RestartTurn, error) {
	if s.otherVoters() == 0 || !s.inConfiguration(s.cfg.ID) {
		return &api.RestartTurn{Server: s.cfg.Name}, nil
	}
	r := &api.RestartTurnRequest{Server: s.cfg.ID, Boot: s.boot, Who: w.Who, Audit: w.Audit}
	leader, self, known := s.LeaderInfo()
	switch {
	case !known:
		return nil, api.Errorf(api.CodeNoLeader, "this server has no known leader")
	case self:
		return s.GrantRestartTurn(ctx, r)
	}
	return s.peer(leader.ID).GrantRestartTurn(ctx, r)
}

// GrantRestartTurn implements api.Peer.
func (s *Server) GrantRestartTurn(ctx context.Context, r *api.RestartTurnRequest) (*api.RestartTurn, error) {
	w := api.WriteMeta{Who: r.Who, Audit: r.Audit}
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	// Read the turn before checking the servers. If another server gets a turn in the meantime, the write fails.
	snapshot := s.machine.Snapshot()
	last := snapshot.RestartTurn()
	servers := s.checkServers(ctx, snapshot.Index())
	if err := checkTurnIsFree(last, r.Server, servers, s.proposer.clock.now()); err != nil {
		return nil, err
	}
	if err := checkMajorityRemains(r.Server, servers); err != nil {
		return nil, err
	}
	name := s.serverName(r.Server)
	grant := &fsm.GrantRestartTurn{Server: r.Server, Boot: r.Boot, After: last.Index}
	if _, err := s.proposer.apply(grant, userOrigin(about(w, name, ""))); err != nil {
		return nil, err
	}
	s.logger.Info("allowed a server to restart", "server", name)
	voters := slices.DeleteFunc(servers, func(c checkedServer) bool { return !c.voter })
	isAsking := func(c checkedServer) bool { return c.id == r.Server }
	return &api.RestartTurn{Server: name, Expires: time.Unix(0, s.machine.Snapshot().RestartTurn().Expires).UTC(),
		PausesWrites: len(voters) == 2 && slices.ContainsFunc(voters, isAsking)}, nil
}

// checkTurnIsFree returns an error if a server other than the one that asks still holds the last turn.
func checkTurnIsFree(last fsm.RestartTurn, asking string, servers []checkedServer, now int64) error {
	i := slices.IndexFunc(servers, func(c checkedServer) bool { return c.id == last.Server })
	if i < 0 || last.Server == asking || now >= last.Expires {
		return nil
	}
	if holder := servers[i]; holder.problem != "" || holder.boot == last.Boot {
		return api.Errorf(api.CodeConflict, "server %s is taking its turn to restart", holder.name)
	}
	return nil
}

// checkMajorityRemains returns an error unless the cluster can commit writes without the server that asks. Two voters
// never can, and waiting wouldn't change that, so one of them may restart if the other is healthy.
func checkMajorityRemains(asking string, servers []checkedServer) error {
	voters, healthy := 0, 0
	var problems []string
	for _, c := range servers {
		if !c.voter {
			continue
		}
		voters++
		switch {
		case c.id == asking:
		case c.problem == "":
			healthy++
		default:
			problems = append(problems, c.name+" "+c.problem)
		}
	}
	if healthy > voters/2 || len(problems) == 0 {
		return nil
	}
	return api.Errorf(api.CodeConflict, "the cluster would lose its majority, because server %s",
		strings.Join(problems, " and server "))
}

// checkedServer is a server in the Raft configuration, with its answer to the leader's check.
type checkedServer struct {
	id, name string
	voter    bool
	boot     uint64
	problem  string // completes "server NAME ..."; "" if the server is healthy and has caught up
}

// checkServers asks every server whether it follows this leader and has applied the log up to index. Gossip can't
// answer that: it takes seconds to notice a failure, and knows nothing about the log.
func (s *Server) checkServers(ctx context.Context, index uint64) []checkedServer {
	ctx, cancel := context.WithTimeout(ctx, peerCallTimeout)
	defer cancel()
	peers := s.node.Servers()
	servers := make([]checkedServer, len(peers))
	var checks sync.WaitGroup
	for i, peer := range peers {
		checks.Go(func() { servers[i] = s.checkServer(ctx, peer, index) })
	}
	checks.Wait()
	return servers
}

func (s *Server) checkServer(ctx context.Context, peer raft.Server, index uint64) checkedServer {
	c := checkedServer{id: string(peer.ID), name: s.serverName(string(peer.ID)), voter: peer.Suffrage == raft.Voter}
	var server api.RestartPeer = s
	if c.id != s.cfg.ID {
		server = s.peer(c.id)
	}
	progress, err := server.Progress(ctx, &index)
	if err != nil {
		c.problem = "is not responding"
		return c
	}
	c.boot = progress.Boot
	if progress.Leader != s.cfg.ID || progress.Index < index {
		c.problem = "has not caught up with the leader"
	}
	return c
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
