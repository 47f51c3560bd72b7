package sessions

import (
	"time"

	"cube/internal/protocol/rpc"
)

const (
	// OffloadThreshold is the number of connected nodes at which the leader starts redirecting its nodes to the
	// followers. Below that, serving nodes costs the leader very little, and a node may well be on the same machine.
	OffloadThreshold = 300
	// OffloadDelay is how long to wait after an election before moving sessions away from the leader.
	OffloadDelay = 5 * time.Second
)

// fairShare returns the target number of sessions per live server. offloadLeader is true if the cluster is so large
// that the leader shouldn't hold any sessions. The caller must hold d.mu.
func (d *Directory) fairShare(now time.Time) (share float64, offloadLeader bool) {
	live, others := 0, 0
	for id, s := range d.servers {
		if now.Sub(s.lastReport) >= ServerTimeout {
			continue
		}
		live++
		if id != d.leader {
			others++
		}
	}
	offloadDue := d.sessions >= OffloadThreshold && now.Sub(d.start) >= OffloadDelay
	if others > 0 && offloadDue {
		return float64(d.sessions) / float64(others), true
	}
	return float64(d.sessions) / float64(max(1, live)), false
}

// tolerance is the factor by which a server may exceed its fair share of sessions. Some imbalance is expected because
// nodes pick servers at random, and reconnecting isn't free.
const tolerance = 1.25

// Excess returns the fraction of this server's sessions that should move to other servers, or 0 if the imbalance isn't
// worth correcting.
func (r *Registry) Excess() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := float64(len(r.links))
	share := r.balance.Share
	nearShare := n <= share*tolerance || n < share+1
	if share == 0 || nearShare {
		return 0
	}
	return (n - share) / n
}

// ShouldRedirect reports whether this server, as the leader, should redirect all of its nodes to other servers.
func (r *Registry) ShouldRedirect() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.balance.None
}

// AvoidLeader reports whether nodes should stay away from the leader.
func (r *Registry) AvoidLeader() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.balance.AvoidLeader
}

func (r *Registry) setBalance(answer rpc.SessionAnswer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.balance = answer
}
