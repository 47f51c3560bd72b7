// Package leases grants the leases of volumes, and finds out when a node's writers have surely stopped.
//
// Every server grants from its own state, so a node needs a majority but no leader. The leader only records which
// leases the nodes enforce, and fences them.
package leases

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/lease"
	"cube/internal/protocol/rpc"
)

// Service is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	peers      *peers.Service
	dispatcher *dispatcher.Service
	started    time.Time // an earlier process may have granted anything until then
	reported   signal.Broadcast

	// mu is held from the look at the state to the record of the grant, so that no fence can come between them.
	mu      sync.Mutex
	granted map[string]map[string]time.Time // by node and volume
	reports map[string]lease.Renewal        // by node: the latest, if the state lacks a lease that it names
}

// New returns the service.
func New(r *replica.Replica, peers *peers.Service, dispatcher *dispatcher.Service) *Service {
	return &Service{replica: r, peers: peers, dispatcher: dispatcher, started: time.Now(),
		granted: map[string]map[string]time.Time{}, reports: map[string]lease.Renewal{}}
}

// Serve answers the renewals of a node that has been authenticated.
func (s *Service) Serve(ctx context.Context, conn *identity.Conn) {
	lease.Serve(ctx, conn, func(r lease.Renewal) (lease.Grant, bool) { return s.grant(conn.Peer.ID, r) })
}

func (s *Service) grant(node string, r lease.Renewal) (_ lease.Grant, ok bool) {
	if !s.replica.Raft().HasReplayed(s.replica.Snapshot().Index()) { // The rest of its log may have a fence.
		return lease.Grant{}, false
	}
	voters := s.voters()
	g := lease.Grant{Voters: voters, Addresses: s.replica.ServerAddresses(), Volumes: map[string]lease.Verdict{}}
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.replica.Snapshot()
	n := state.Node(node)
	if n == nil {
		delete(s.granted, node)
		return lease.Grant{}, false
	}
	g.Version = lease.Version{Epoch: state.Epoch(), Index: state.Index()}
	g.Down = n.Status == api.NodeDown
	for _, v := range n.Volumes {
		if Possible(state, len(voters)) && state.FailoverJob(node, v.Name) != nil {
			g.Volumes[v.Name] = lease.Offered
		}
	}
	for _, l := range state.LeasesOn(node) {
		g.Volumes[l.Volume] = verdictOn(state, l)
	}
	if s.granted[node] == nil {
		s.granted[node] = map[string]time.Time{}
	}
	for volume, verdict := range g.Volumes {
		if verdict.Grants() {
			s.granted[node][volume] = time.Now()
		}
	}
	maps.DeleteFunc(s.granted[node], func(volume string, at time.Time) bool {
		return g.Volumes[volume] == "" && time.Since(at) > api.LeaseExpiry
	})
	r.Enforced = slices.DeleteFunc(r.Enforced, func(volume string) bool { return g.Volumes[volume] != lease.Offered })
	if len(r.Enforced) > 0 && r.Seen.Epoch == g.Epoch && s.replica.Leadership() != nil {
		s.reports[node] = r
		s.reported.Notify()
	}
	return g, true
}

func verdictOn(state *fsm.Snapshot, l fsm.Lease) lease.Verdict {
	switch {
	case !state.IsHomeOn(l.NodeID, l.Volume):
		return lease.Replaced
	case l.State != fsm.LeaseHeld:
		return lease.Fenced
	}
	return lease.Granted
}

// Possible reports whether the cluster could fail over at all. If not, no volume has a lease, and nothing is frozen.
func Possible(state *fsm.Snapshot, voters int) bool {
	return voters >= api.FailoverServers && len(state.Settings().Backups) > 0
}

func (s *Service) voters() (ids []string) {
	for _, server := range s.replica.Servers() {
		if server.Suffrage == raft.Voter {
			ids = append(ids, string(server.ID))
		}
	}
	return ids
}

// Voters returns the number of servers that grant leases.
func (s *Service) Voters() int { return len(s.voters()) }

// LastGrant implements rpc.Peer.
func (s *Service) LastGrant(_ context.Context, q *rpc.GrantQuery) (*rpc.LastGrant, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.started
	for _, volume := range q.Volumes {
		last = api.Latest(last, s.granted[q.Node][volume])
	}
	return &rpc.LastGrant{Index: s.replica.Snapshot().Index(), Ago: time.Since(last)}, nil
}
