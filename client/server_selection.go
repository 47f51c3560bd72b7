package client

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"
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
func (l *link) candidates(lastTried string) []string {
	out := slices.Clone(l.c.cfg.Servers())
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	out = out[:min(len(out), maxGossipCandidates)]
	known := slices.Clone(l.clusterState().Servers)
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
func (l *link) isOnlyServer(addr string) bool {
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
	if excess == 0 || s.c.streams.active() || time.Now().Before(s.stayUntil) {
		return false
	}
	s.stayUntil = newStayUntil()
	return rand.Float64() < excess && !s.isOnlyServer(s.addr)
}

// shouldLeaveLeader decides whether to follow the leader's request to switch servers. A node that ends up back on the
// leader probably can't reach the other servers, so it switches at most once per minSession.
func (s *session) shouldLeaveLeader(asked bool) bool {
	if !asked || s.c.streams.active() || s.isOnlyServer(s.addr) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if !s.lastMove.IsZero() && now.Sub(s.lastMove) < minSession {
		return false
	}
	s.lastMove = now
	return true
}
