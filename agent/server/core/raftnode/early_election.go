package raftnode

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"cube/internal/lib/signal"
)

const (
	// dialAttempts is the number of times to redial the leader after losing its connection. An exiting process may
	// still accept and reset connections before its port closes.
	dialAttempts = 5
	dialPause    = 20 * time.Millisecond
	// probeTimeout is the dial timeout for probing the leader. If its whole machine is down, the normal heartbeat
	// timeout detects the failure instead.
	probeTimeout = 200 * time.Millisecond
	// maxApplyLag is the number of committed but unapplied entries above which a server is considered to be catching
	// up.
	maxApplyLag = 2048
	// campaignSpacing is the time between the campaigns of two servers. It covers a vote between datacenters.
	campaignSpacing = 200 * time.Millisecond
)

// watchLeaderExit starts an election as soon as the leader's process exits, rather than waiting for the heartbeat
// timeout. It assumes that the process has exited if its connection drops and new connections are refused, which means
// that nothing is listening on the port.
//
// Starting an election early is safe: it uses Raft's own TimeoutNow request, and the candidate still needs a majority
// and an up-to-date log. False positives are possible, for example if a firewall rejects connections. Each causes only
// one unnecessary election, because the check doesn't run again until another connection drops.
func (n *Node) watchLeaderExit(ctx context.Context) error {
	lastCampaignTerm := uint64(0)
	for {
		select {
		case <-n.stream.lost:
		case <-ctx.Done():
			return nil
		}
		// The leader's connections drop one by one, so we may be notified several times. Campaign only once per term,
		// or a second election could depose this server right after it has won.
		if n.CurrentTerm() != lastCampaignTerm {
			lastCampaignTerm = max(lastCampaignTerm, n.takeOver(ctx))
		}
	}
}

// takeOver starts an election if the leader has exited. It returns the current term, or 0 if it didn't start one. All
// followers notice the exit at about the same time, so they stagger their campaigns to avoid split votes. A later
// candidate only campaigns if the earlier ones lost, typically because their logs were behind.
func (n *Node) takeOver(ctx context.Context) (term uint64) {
	address, leader := n.LeaderWithID()
	ahead := 0
	if h := n.transport.heartbeat.Load(); leader == "" && h != nil && n.CurrentTerm() <= h.Term+1 {
		// A quicker server has already asked for this one's vote, so Raft has forgotten the leader.
		ahead = 1
		for _, s := range n.Servers() {
			if s.ID == raft.ServerID(h.ID) {
				address, leader = s.Address, s.ID
			}
		}
	}
	rank := n.electionRank(leader)
	if leader == "" || rank < 0 {
		return 0
	}
	if !n.refusesConnections(ctx, address, leader) {
		return 0
	}
	n.logger.Info("the leader's process has exited", "leader", leader, "address", address)
	// Raft handles no requests during a replay. This server's campaign would be queued behind another server's, and
	// would then depose the winner.
	for n.isReplaying() && signal.Pause(ctx, dialPause) {
	}
	if !signal.Pause(ctx, time.Duration(max(rank, ahead))*campaignSpacing) {
		return 0
	}
	// Give up if another leader has been elected. An empty leader ID doesn't count: it means that an earlier candidate
	// started a new term but hasn't won.
	_, now := n.LeaderWithID()
	replaced := now != leader && now != ""
	if replaced || n.State() != raft.Follower {
		return 0
	}
	term = n.CurrentTerm()
	n.startElection()
	return term
}

// watchLeaderSilence makes Raft notice a silent leader as soon as the heartbeat timeout is over. Raft only checks at
// random times. On its own, it takes up to three timeouts, or up to two when all servers start. The campaign begins
// with a pre-vote, which can't depose a leader that the others still hear.
func (n *Node) watchLeaderSilence(ctx context.Context) error {
	timeout := n.config.HeartbeatTimeout
	var wait time.Duration
	for signal.Pause(ctx, wait) {
		wait = timeout - time.Since(n.LastContact())
		if wait > 0 {
			continue
		}
		wait = timeout / 5
		_, leader := n.LeaderWithID()
		if leader != "" && n.State() == raft.Candidate {
			n.forgetLeader()
		}
		rank := n.electionRank(leader)
		// Even the first server waits a moment. If it was paused itself, it has yet to read the leader's heartbeats.
		if rank < 0 || !signal.Pause(ctx, campaignSpacing/2+time.Duration(rank)*campaignSpacing) {
			continue
		}
		if n.State() == raft.Follower {
			if err := n.checkHeartbeat(); err != nil {
				return err
			}
		}
	}
	return nil
}

// forgetLeader clears the leader that a candidate has learned from a late message. Raft never times that leader out,
// and refuses all pre-votes because of it. A request to campaign clears it. If Raft is busy, the request is dropped: by
// the time Raft read it, the server could be a follower, and would depose its leader.
func (n *Node) forgetLeader() {
	select {
	case n.transport.rpcs <- n.campaignRequest():
	default:
	}
}

// checkHeartbeat makes a follower check its heartbeat timeout now. Raft does that whenever the timeout gets shorter.
func (n *Node) checkHeartbeat() error {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	normal := n.ReloadableConfig()
	longer := normal
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	return errors.Join(n.ReloadConfig(longer), n.ReloadConfig(normal))
}

// electionRank returns this server's position in the campaign order, or -1 if its disk is full. Servers that are
// catching up go last.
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

// isCatchingUp reports whether this server has no entry from the current term yet, or is still replaying its log after
// a restart.
func (n *Node) isCatchingUp() bool {
	if n.isReplaying() {
		return true
	}
	var last raft.Log
	return n.logs.GetLog(n.LastIndex(), &last) == nil && last.Term < n.CurrentTerm()
}

func (n *Node) isReplaying() bool { return n.CommitIndex() > n.AppliedIndex()+maxApplyLag }

// refusesConnections reports whether the leader's address refuses connections.
func (n *Node) refusesConnections(ctx context.Context, address raft.ServerAddress, id raft.ServerID) bool {
	for range dialAttempts {
		dial, cancel := context.WithTimeout(ctx, probeTimeout)
		conn, err := n.stream.dial(dial, string(address), string(id))
		cancel()
		switch {
		case err == nil:
			conn.Close() // the dial was only a probe
			// The other server sees a lost connection, and may probe in turn. Pause, so that two servers that take each
			// other for the leader don't spin.
			signal.Pause(ctx, dialPause)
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
