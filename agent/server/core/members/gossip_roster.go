// Package members manages server membership. It tracks gossip members, decides when to bootstrap a cluster, and decides
// which servers to add to the Raft configuration. Because gossip can produce false positives, a failed server is only
// removed automatically when a new one replaces it.
package members

import (
	"cmp"
	"context"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/address"
)

// Roster tracks the members of the gossip pool. It is safe for concurrent use.
type Roster struct {
	// Changed is notified whenever a member changes.
	Changed  signal.Broadcast
	onFailed func(node string)

	mu      sync.Mutex
	members map[memberKey]MemberState
	nodes   map[string]memberKey // keyed by node ID; includes servers that also run a client
}

type memberKey struct {
	role api.Role
	id   string
}

// MemberState is a gossip member along with the time of its last status change.
type MemberState struct {
	api.Member
	Since time.Time
}

// RPCAddrs returns the addresses that a server announces, starting with the external one.
func (s MemberState) RPCAddrs() []string { return address.Both(s.RPCAddr, s.ExternalAddress) }

// NewRoster returns a roster with the given members. onFailed is called whenever gossip reports a node's agent as
// failed, and must not block.
func NewRoster(members []api.Member, onFailed func(node string)) *Roster {
	r := &Roster{onFailed: onFailed, members: make(map[memberKey]MemberState), nodes: make(map[string]memberKey)}
	for _, m := range members {
		r.update(m)
	}
	return r
}

// Run updates the roster until ctx is done or the events channel is closed.
func (r *Roster) Run(ctx context.Context, events <-chan model.MemberEvent) error {
	for {
		select {
		case e, ok := <-events:
			if !ok {
				return nil
			}
			r.update(e.Member)
		case <-ctx.Done():
			return nil
		}
	}
}

func (r *Roster) update(m api.Member) {
	key := memberKey{m.Role, m.ID}
	r.mu.Lock()
	s := MemberState{Member: m, Since: time.Now()}
	if old, ok := r.members[key]; ok && old.Status == m.Status {
		s.Since = old.Since
	}
	r.members[key] = s
	// An agent that changes roles rejoins as a new member, and the old member's departure may be reported afterward.
	// Don't let that late event overwrite the live member.
	hidesLiveMember := m.Status != api.MemberAlive && r.members[r.nodes[m.NodeID]].Status == api.MemberAlive
	if m.NodeID != "" && !hidesLiveMember {
		r.nodes[m.NodeID] = key
	}
	r.mu.Unlock()
	r.Changed.Notify()
	if m.NodeID != "" && m.Status == api.MemberFailed {
		r.onFailed(m.NodeID)
	}
}

// Server looks up a server by ID. ok is false if it has never been seen in gossip.
func (r *Roster) Server(id string) (s MemberState, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, ok = r.members[memberKey{api.RoleServer, id}]
	return s, ok
}

// Servers returns all servers, in no particular order.
func (r *Roster) Servers() []MemberState {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []MemberState
	for k, s := range r.members {
		if k.role == api.RoleServer {
			out = append(out, s)
		}
	}
	return out
}

// Node returns the gossip status of the given node's agent, or "" if the agent has never been seen in gossip.
func (r *Roster) Node(id string) api.MemberStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	key, ok := r.nodes[id]
	if !ok {
		key = memberKey{api.RoleClient, id}
	}
	return r.members[key].Status
}

// GossipAddress returns the host:port at which a node's agent was last seen, or "" if it never was.
func (r *Roster) GossipAddress(node string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.members[cmp.Or(r.nodes[node], memberKey{api.RoleClient, node})].GossipAddr
}

// ServerOn returns the ID of the server that runs in the same agent as the given node, or "" if there is none.
func (r *Roster) ServerOn(node string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if key := r.nodes[node]; key.role == api.RoleServer {
		return key.id
	}
	return ""
}
