package raftnode

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"cube/internal/signal"
)

const (
	// dialAttempts is how often to try to connect to a leader whose connection has ended. A dying process may accept
	// and reset a connection before it closes its port.
	dialAttempts = 5
	dialPause    = 20 * time.Millisecond
	// probeTimeout is how long to wait for a leader that does not respond at all. Its machine may have failed, which
	// the missing heartbeats will show.
	probeTimeout = 200 * time.Millisecond
	// maxApplyLag is how many committed entries a healthy server may have that it has not applied yet.
	maxApplyLag = 2048
)

// watchLeaderExit starts an election as soon as the leader's process has ended, without waiting for missing heartbeats.
// The process has ended if a connection from it has ended and its address now refuses connections, because the kernel
// only refuses connections if no process listens on the port.
//
// This can only start an election earlier, not make it unsafe. It uses raft's own request for a leadership transfer,
// and the candidate still needs a majority of votes and an up-to-date log. If a follower is wrong, for example because
// a firewall refuses the connection, it costs the cluster one election. There is no second one, because the follower
// only reacts to the end of another connection.
func (n *Node) watchLeaderExit(ctx context.Context) error {
	lastCampaignTerm := uint64(0)
	for {
		select {
		case <-n.stream.lost:
		case <-ctx.Done():
			return nil
		}
		// The leader's connections end one after the other. A second election in the same term could end a leadership
		// that this server has just won.
		if n.CurrentTerm() != lastCampaignTerm {
			lastCampaignTerm = max(lastCampaignTerm, n.takeOver(ctx))
		}
	}
}

// takeOver starts an election if the leader is gone. It returns the current term, or 0 if it did not start an election.
// All followers notice the end of the leader at about the same time. So they take turns, to avoid split votes. Later
// ones only get their turn if the earlier ones could not win, because they lack log entries.
func (n *Node) takeOver(ctx context.Context) (term uint64) {
	address, leader := n.LeaderWithID()
	rank := n.electionRank(leader)
	if leader == "" || rank < 0 || !n.refusesConnections(ctx, address, leader) {
		return 0
	}
	n.logger.Info("the leader's process has ended", "leader", leader, "address", address)
	if !signal.Pause(ctx, time.Duration(rank)*n.config.HeartbeatTimeout/2) {
		return 0
	}
	// If an earlier candidate did not get this server's vote, this server now has no leader and is in that candidate's
	// term.
	if _, now := n.LeaderWithID(); now != leader && now != "" || n.State() != raft.Follower {
		return 0
	}
	term = n.CurrentTerm()
	n.startElection()
	return term
}

// electionRank returns this server's position among the possible successors of a leader, or -1 if its disk is full.
// Servers that are not up to date come last.
func (n *Node) electionRank(leader raft.ServerID) int {
	if n.disk.full() {
		return -1
	}
	var successors []raft.ServerID
	for _, s := range n.Servers() {
		if s.Suffrage == raft.Voter && s.ID != leader {
			successors = append(successors, s.ID)
		}
	}
	slices.Sort(successors)
	rank := slices.Index(successors, n.config.LocalID)
	if rank >= 0 && n.isCatchingUp() {
		rank += len(successors)
	}
	return rank
}

// isCatchingUp reports whether this server is not up to date. Either it has no entry from the leader's term, or it is
// still busy applying its log after a start and cannot respond.
func (n *Node) isCatchingUp() bool {
	if n.CommitIndex() > n.AppliedIndex()+maxApplyLag {
		return true
	}
	var last raft.Log
	return n.logs.GetLog(n.LastIndex(), &last) == nil && last.Term < n.CurrentTerm()
}

// refusesConnections reports whether the leader's address refuses connections.
func (n *Node) refusesConnections(ctx context.Context, address raft.ServerAddress, id raft.ServerID) bool {
	for range dialAttempts {
		dial, cancel := context.WithTimeout(ctx, probeTimeout)
		conn, err := n.stream.dial(dial, string(address), string(id))
		cancel()
		switch {
		case err == nil:
			conn.Close() // the connection is not needed
			return false
		case errors.Is(err, syscall.ECONNREFUSED):
			return true
		}
		if !signal.Pause(ctx, dialPause) {
			return false
		}
	}
	return false
}
