package server

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/fsm"
)

// checkLockIsFree returns an error if a server other than the requester still holds the restart lock.
func checkLockIsFree(last fsm.RestartLock, asking string, servers []checkedServer, now int64) error {
	i := slices.IndexFunc(servers, func(c checkedServer) bool { return c.id == last.Server })
	if i < 0 || last.Server == asking || now >= last.Expires {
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

// checkedServer is a server in the Raft configuration, along with the result of its health check.
type checkedServer struct {
	id, name string
	voter    bool
	boot     uint64
	problem  string // text to follow "server NAME"; "" if the server is healthy and has caught up
}

// checkServers asks every server whether it follows this leader and has applied the log up to index. Gossip is not
// sufficient, because it takes seconds to detect a failure and doesn't track replication progress.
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
