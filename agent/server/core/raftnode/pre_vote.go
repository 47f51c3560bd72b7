package raftnode

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
)

// preVoteRetry is the shortest time between two requests for a server's pre-vote. The longest is twice that.
const preVoteRetry = 2 * campaignSpacing

// preVotes tracks the requests that are being repeated.
type preVotes struct {
	candidate atomic.Pointer[func() bool] // reports whether this server is a candidate; nil until Raft has started
	latest    sync.Map                    // the request of the current campaign, by server ID
}

// wanted reports whether this server is still a candidate, and args is the request of its current campaign.
func (p *preVotes) wanted(id raft.ServerID, args *raft.RequestPreVoteRequest) bool {
	candidate := p.candidate.Load()
	latest, _ := p.latest.Load(id)
	return latest == args && candidate != nil && (*candidate)()
}

// RequestPreVote implements raft.WithPreVote. It keeps asking while the campaign lasts, because the other server may
// start, or notice the leader's silence, a moment later. Raft would only ask again after its long election timeout.
//
// It fails if the disk is full. Otherwise, the server could get stuck in a loop of winning elections and then failing
// to write its first entry (hashicorp/raft #614).
func (t *guardedTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	if full := t.full.Load(); full != nil && (*full)() {
		return api.Errorf(api.CodeUnavailable, "the disk is full: this server cannot become leader")
	}
	t.preVotes.latest.Store(id, args)
	for {
		err := retryStale(func() error {
			return t.NetworkTransport.RequestPreVote(id, targetOf(id, target), args, resp)
		})
		decided := resp.Granted || resp.Term > args.Term
		if err == nil && decided {
			return nil
		}
		select {
		case <-time.After(preVoteRetry + rand.N(preVoteRetry)):
		case <-t.reconnects.next(id): // This server leads, or is shutting down.
			return err
		}
		if !t.preVotes.wanted(id, args) {
			return err
		}
	}
}
