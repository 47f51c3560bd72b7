package raftnode

import (
	"errors"

	"github.com/hashicorp/raft"
)

// acknowledgmentsAfterTransfer is how many requests a follower must answer before it is offered the leadership again.
// A transfer that times out leaves a message for the goroutine that replicates to the follower. If that is still there
// at the next transfer, Raft 1.7.3 can wait for it forever, and refuses all writes whenever this server leads.
const acknowledgmentsAfterTransfer = 3

// StartTransfer begins to hand the leadership to the voter among the servers that has the longest log. Use it instead
// of LeadershipTransfer. It fails if no voter has answered since an earlier attempt.
func (n *Node) StartTransfer(servers []raft.Server) (raft.Future, error) {
	to, ok := n.transport.commits.chooseSuccessor(servers)
	if !ok {
		return nil, errors.New("no other server is storing entries")
	}
	return n.LeadershipTransferToServer(to.ID, to.Address), nil
}

func (a *commitNotifier) chooseSuccessor(servers []raft.Server) (to raft.Server, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var best *follower
	for _, s := range servers {
		f := a.followers[s.ID]
		if f == nil || s.Suffrage != raft.Voter {
			continue
		}
		if f.acksNeeded != 0 {
			continue
		}
		if best == nil || f.matchIndex > best.matchIndex {
			to, best = s, f
		}
	}
	if best != nil {
		best.acksNeeded = acknowledgmentsAfterTransfer
	}
	return to, best != nil
}
