package server

import (
	"time"

	"github.com/hashicorp/raft"
)

// transferTimeout is the timeout for transferring leadership during shutdown. If the transfer fails, the remaining
// servers hold a normal election.
const transferTimeout = 2 * time.Second

// transferLeadership hands off leadership to another voter. It is a no-op if this server isn't the leader or is the
// only voter.
func (s *Server) transferLeadership() {
	if s.node.State() != raft.Leader || s.otherVoters() == 0 {
		return
	}
	done := make(chan error, 1)
	transfer := s.node.LeadershipTransfer()
	go func() { done <- transfer.Error() }()
	select {
	case err := <-done:
		if err != nil {
			s.logger.Warn("failed to transfer leadership: the other servers will hold an election", "error", err)
		}
	case <-time.After(transferTimeout):
		s.logger.Warn("leadership transfer timed out: the other servers will hold an election")
	}
}

func (s *Server) otherVoters() int {
	n := 0
	for _, peer := range s.node.Servers() {
		if peer.Suffrage == raft.Voter && string(peer.ID) != s.cfg.ID {
			n++
		}
	}
	return n
}
