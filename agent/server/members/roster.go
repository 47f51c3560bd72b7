// Package members decides which servers belong to the cluster. It tracks the members that gossip sees, decides when new
// servers bootstrap a cluster, and which servers the leader adds to the Raft configuration. Gossip can be wrong. So
// gossip alone can cause a server to be added, or a failed one to be replaced, but never just to be removed.
package members

import (
	"context"
	"sync"
	"time"

	"cube/api"
	"cube/internal/signal"
)

// Roster contains the members that gossip sees. It is safe for concurrent use.
type Roster struct {
	// Changed signals any change.
	Changed  signal.Broadcast
	onFailed func(node string)

	mu      sync.Mutex
	members map[memberKey]MemberState
	nodes   map[string]memberKey // by node ID, because the agent of a server can also run a client
}

type memberKey struct {
	role api.Role
	id   string
}

// MemberState is a member, and the time of its last status change.
type MemberState struct {
	api.Member
	Since time.Time
}

// NewRoster returns a roster with these members. It calls onFailed for each node whose agent gossip sees as failed.
// onFailed must not block.
func NewRoster(members []api.Member, onFailed func(node string)) *Roster {
	r := &Roster{onFailed: onFailed, members: make(map[memberKey]MemberState), nodes: make(map[string]memberKey)}
	for _, m := range members {
		r.update(m)
	}
	return r
}

// Run updates the roster until ctx is done or events is closed.
func (r *Roster) Run(ctx context.Context, events <-chan api.MemberEvent) error {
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
	// If an agent changes its role, the end of the old member may be reported after the new member.
	if m.NodeID != "" && (m.Status == api.MemberAlive || r.members[r.nodes[m.NodeID]].Status != api.MemberAlive) {
		r.nodes[m.NodeID] = key
	}
	r.mu.Unlock()
	r.Changed.Notify()
	if m.NodeID != "" && m.Status == api.MemberFailed {
		r.onFailed(m.NodeID)
	}
}

// Server returns a server. ok is false if gossip has never seen it.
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

// Node returns the gossip status of the agent that runs a node, or "" if gossip has never seen it.
func (r *Roster) Node(id string) api.MemberStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	key, ok := r.nodes[id]
	if !ok {
		key = memberKey{api.RoleClient, id}
	}
	return r.members[key].Status
}
