package link

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"cube/client/core/runner"
	"cube/internal/lib/backoff"
)

// minSession is the minimum time the client stays connected before rebalancing away from a server with too many
// nodes. Random jitter can make the actual time up to twice as long.
const minSession = 5 * time.Minute

// Each node picks a server at random. If a server ends up with more than its share of nodes, it asks some of them to
// switch to another server. The leader does the same when it is busy.
var (
	errRebalance  = errors.New("the server has more connected nodes than its peers")
	errLeaderBusy = errors.New("the leader is offloading its nodes to other servers")
)

// maxGossipCandidates prevents a compromised node from flooding the server list with fake entries.
const maxGossipCandidates = 3

// candidates returns a shuffled list of servers to try. Servers discovered through gossip come first, followed by those
// from earlier sessions. The most recently tried server is moved to the end of the list, as is the leader in a large
// cluster.
func (l *Link) candidates(lastTried string) []string {
	out := slices.Clone(l.cfg.Servers())
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	out = out[:min(len(out), maxGossipCandidates)]
	known := slices.Clone(l.ClusterState().Servers)
	rand.Shuffle(len(known), func(i, j int) { known[i], known[j] = known[j], known[i] })
	for _, s := range known {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, avoid := range []string{l.avoid, lastTried} {
		if i := slices.Index(out, avoid); i >= 0 {
			out = append(slices.Delete(out, i, i+1), avoid)
		}
	}
	return out
}

// isOnlyServer reports whether addr is the only known server.
func (l *Link) isOnlyServer(addr string) bool {
	for _, s := range l.candidates("") {
		if s != addr {
			return false
		}
	}
	return true
}

func newStayUntil() time.Time { return time.Now().Add(minSession + rand.N(minSession)) }

// shouldRebalance randomly decides whether to leave a server that has too many nodes. excess is the fraction of nodes
// that should leave and is used as the probability of leaving.
func (s *session) shouldRebalance(excess float64) bool {
	if excess == 0 || s.cfg.Streaming() || time.Now().Before(s.stayUntil) {
		return false
	}
	s.stayUntil = newStayUntil()
	return rand.Float64() < excess && !s.isOnlyServer(s.addr)
}

// shouldLeaveLeader decides whether to follow the leader's request to switch servers. A node that ends up back on the
// leader may be unable to reach the other servers, or they may just have been slow. It tries less and less often.
func (s *session) shouldLeaveLeader(asked bool) bool {
	if !asked || s.cfg.Streaming() || s.isOnlyServer(s.addr) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	since := now.Sub(s.lastMove)
	switch {
	case since < backoff.Delay(stableSession, minSession, s.moves):
		return false
	case since > 2*minSession:
		s.moves = 0
	}
	s.moves++
	s.lastMove = now
	return true
}

// LeavesSlowServer reports whether the node should stop waiting for a server whose machine is up, but which doesn't
// answer. Most nodes only leave if gossip has lost the server. An edge leaves whenever there is another server,
// because it must not miss a deployment. A node that runs a task with stop_on_client_after always leaves, because that
// timer is already running.
func (l *Link) LeavesSlowServer(addr string) bool {
	alive := l.cfg.Servers()
	hasOther := slices.ContainsFunc(alive, func(s string) bool { return s != addr })
	lostByGossip := !slices.Contains(alive, addr)
	if hasOther && lostByGossip {
		return true
	}
	if hasOther && l.cfg.Node.Describe().Edge != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var stopsIfDisconnected atomic.Bool
	_ = l.runner.PostAndWait(ctx, func(r *runner.Loop) { // A busy runner is asked again after the next ping.
		for a := range r.Allocations() {
			if a.Ended() {
				continue
			}
			if p := r.Policy(a); p != nil && p.StopDisconnected > 0 {
				stopsIfDisconnected.Store(true)
			}
		}
	})
	return stopsIfDisconnected.Load()
}
