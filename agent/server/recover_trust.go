package server

import (
	"github.com/hashicorp/go-hclog"

	"cube/agent/server/raftnode"
	"cube/api"
	"cube/fsm"
)

// Recover makes the server stored in dataDir the cluster's only voter and returns that server. Use it when a majority
// of servers have been permanently lost. The server must not be running. Any log entries that were not replicated to it
// are lost. All other servers must rejoin with empty data directories.
func Recover(dataDir string, logger hclog.Logger) (api.RaftPeer, error) {
	return raftnode.Recover(dataDir, logger)
}

// trustAfterRecovery revokes the servers that were dropped when this one was made the only voter.
func (s *Server) trustAfterRecovery() *fsm.TrustState {
	next := s.machine.Snapshot().TrustState()
	next.Trust.Version += lostTrustVersions
	revokeServers(next, s.cfg.ID)
	return next
}
