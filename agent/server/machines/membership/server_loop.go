package membership

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/members"
	"cube/agent/server/core/raftnode"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// configurationRetry is how long to wait before retrying a failed Raft configuration change. The usual cause of failure
// is an earlier change that hasn't been committed yet.
const configurationRetry = time.Second

// externalRetry is how long the leader waits before it tries a server's external address again. Meanwhile, the server
// keeps its private address.
const externalRetry = time.Minute

// thirdServerWait is how long a second server waits for a third that doesn't come, before it votes anyway.
const thirdServerWait = time.Hour

// serverLoop adds new servers to the Raft configuration and promotes them to voters once they are stable.
type serverLoop struct {
	loop.State
	Node           *raftnode.Node
	Roster         *members.Roster
	Self           string        // Raft ID
	Address        func() string // this server's
	AddressChanged func() <-chan struct{}
	ClusterID      string
	// Compatible reports whether a server is compatible with this one. Incompatible servers are never added or
	// promoted.
	Compatible func(members.MemberState) bool
	// Greet connects to a server and checks that it has the ID and address that gossip reports.
	Greet func(members.MemberState) error

	voters        members.Voters
	unresponsive  unresponsiveServers
	externalRetry map[string]time.Time // by server ID
}

// unresponsiveServers tracks the servers that aren't responding to the leader's heartbeats.
type unresponsiveServers struct {
	changed signal.Broadcast
	mu      sync.Mutex
	ids     map[string]bool
}

// observe is called by Raft for every observation. It must not block.
func (s *unresponsiveServers) observe(o *raft.Observation) bool {
	var id raft.ServerID
	failing := false
	switch o := o.Data.(type) {
	case raft.FailedHeartbeatObservation:
		id, failing = o.PeerID, true
	case raft.ResumedHeartbeatObservation:
		id = o.PeerID
	default:
		return false
	}
	s.mu.Lock()
	s.ids[string(id)] = failing
	s.mu.Unlock()
	s.changed.Notify()
	return false // Raft does not need to queue the observation
}

func (s *unresponsiveServers) get() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.ids)
}

// Run runs the loop until ctx is canceled or leadership is lost. It wakes up on gossip events, on heartbeat failures
// and recoveries, and when a new server is due for promotion.
func (m *serverLoop) Run(ctx context.Context) error {
	m.voters.Self = m.Self
	m.externalRetry = make(map[string]time.Time)
	m.unresponsive.ids = make(map[string]bool)
	observer := raft.NewObserver(nil, false, m.unresponsive.observe)
	m.Node.RegisterObserver(observer)
	defer m.Node.DeregisterObserver(observer)
	return loop.Run(ctx, time.Now, m.pass)
}

func (m *serverLoop) pass(now time.Time) (loop.Wakeup, error) {
	wake := loop.Wakeup{Changes: [4]<-chan struct{}{m.Roster.Changed.Wait(), m.unresponsive.changed.Wait(),
		m.Watch(fsm.TableTrust), m.AddressChanged()}}
	m.voters.Address = m.Address()
	m.voters.ThirdDue = now.Add(m.thirdServerDue().Sub(m.Now()))
	servers, retry := m.verifiedServers()
	change, again := m.voters.Next(now, m.ClusterID, m.Node.Servers(), servers, m.unresponsive.get())
	wake.At = api.Earliest(again, retry)
	change = cmp.Or(m.unfinishedRemoval(), change)
	if change == nil {
		return wake, nil
	}
	err := m.apply(*change)
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost):
		return wake, err
	case err != nil:
		m.Logger.Warn("failed to change Raft configuration, retrying", "server", change.Server.ID, "error", err)
		wake.At = time.Now().Add(configurationRetry)
	default:
		wake.At = now // Run again immediately, since more changes may be pending.
	}
	return wake, nil
}

// thirdServerDue returns members.Voters.ThirdDue, by the cluster's clock. A third server is expected if it has been
// accepted, or if an invitation has a place for it.
func (m *serverLoop) thirdServerDue() time.Time {
	snapshot := m.Machine.Snapshot()
	servers, accepted := 0, time.Time{}
	for key := range snapshot.MemberKeys() {
		if key.Role == api.RoleServer && !key.Revoked && !key.Leaving {
			servers++
			accepted = api.Latest(accepted, key.AcceptedAt)
		}
	}
	limit := accepted.Add(thirdServerWait)
	if servers > 2 {
		return limit
	}
	due := m.Now()
	for i := range snapshot.NodeInvitations() {
		if i.Role == api.RoleServer && i.Remaining > 0 {
			due = api.Latest(due, api.Earliest(i.Expires, limit))
		}
	}
	return due
}

// unfinishedRemoval returns the membership change needed to finish removing a server that is leaving, or that has been
// revoked but is still in the Raft configuration.
func (m *serverLoop) unfinishedRemoval() *members.Change {
	config := m.Node.Servers()
	for key := range m.Machine.Snapshot().MemberKeys() {
		if key.Role != api.RoleServer || key.ID == m.Self {
			continue
		}
		id := raft.ServerID(key.ID)
		listed := slices.ContainsFunc(config, func(c raft.Server) bool { return c.ID == id })
		awaitsRemoval := key.Revoked && listed
		awaitsRevocation := key.Leaving && !key.Revoked
		if awaitsRemoval || awaitsRevocation {
			return &members.Change{Server: raft.Server{ID: id}, Remove: true, Reason: "its key is being revoked"}
		}
	}
	return nil
}

// verifiedServers returns the servers known through gossip, except for live servers that can't be verified. Every node
// has the gossip key, so gossip alone must never add a server or change its address. If a server didn't respond, retry
// is the time at which to try again.
func (m *serverLoop) verifiedServers() (servers []members.MemberState, retry time.Time) {
	snapshot := m.Machine.Snapshot()
	for _, s := range m.Roster.Servers() {
		if s.Status != api.MemberAlive || s.ID == m.Self {
			servers = append(servers, s)
			continue
		}
		key := snapshot.MemberKey(s.ID)
		if key == nil || key.Role != api.RoleServer {
			continue
		}
		if key.Leaving || key.Revoked {
			continue
		}
		if !m.Compatible(s) {
			continue
		}
		s.RPCAddr = m.verifiedAddress(s)
		if s.RPCAddr == "" {
			retry = time.Now().Add(configurationRetry)
			continue
		}
		if at := m.externalRetry[s.ID]; at.After(time.Now()) {
			retry = api.Earliest(retry, at)
		}
		servers = append(servers, s)
	}
	return servers, retry
}

// verifiedAddress returns the address that a server should have in the Raft configuration, or "" if it answers at none.
// A public address serves more callers than a private one, so it is preferred, and kept for as long as it works.
func (m *serverLoop) verifiedAddress(s members.MemberState) string {
	current := ""
	for _, c := range m.Node.Servers() {
		if string(c.ID) == s.ID {
			current = string(c.Address)
		}
	}
	candidates := s.RPCAddrs()
	if slices.Contains(candidates, current) {
		s.RPCAddr = candidates[0]
		offersPublic := !isPublic(current) && isPublic(s.RPCAddr)
		if !offersPublic || time.Now().Before(m.externalRetry[s.ID]) {
			return current
		}
		if m.Greet(s) == nil {
			return s.RPCAddr
		}
		m.externalRetry[s.ID] = time.Now().Add(externalRetry)
		return current
	}
	if isPublic(current) && slices.ContainsFunc(candidates, func(a string) bool { return !isPublic(a) }) {
		candidates = slices.Insert(candidates, 0, current)
	}
	for _, candidate := range candidates {
		s.RPCAddr = candidate
		err := m.Greet(s)
		if err == nil {
			return s.RPCAddr
		}
		m.Logger.Debug("failed to verify a server's address", "server", s.ID, "address", s.RPCAddr, "error", err)
	}
	return ""
}

// apply commits one change to the Raft configuration.
func (m *serverLoop) apply(c members.Change) error {
	var future raft.IndexFuture
	what := ""
	switch {
	case c.Remove:
		what = "removed a server"
		if err := m.Apply(&fsm.RevokeMember{ID: string(c.Server.ID), Later: true}); err != nil {
			return err
		}
		future = m.Node.RemoveServer(c.Server.ID, 0, members.ChangeTimeout)
	case c.Server.Suffrage == raft.Voter:
		what = "added a voter"
		future = m.Node.AddVoter(c.Server.ID, c.Server.Address, 0, members.ChangeTimeout)
	default:
		what = "added a non-voter"
		future = m.Node.AddNonvoter(c.Server.ID, c.Server.Address, 0, members.ChangeTimeout)
	}
	if err := future.Error(); err != nil {
		return err
	}
	m.Logger.Info(what, "server", c.Server.ID, "address", c.Server.Address, "reason", c.Reason)
	if c.Remove {
		return m.Apply(&fsm.RevokeMember{ID: string(c.Server.ID)})
	}
	return nil
}
