package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/fsm"
)

// Health implements api.Operator. Each server reports its own health. A server with no known leader is considered
// unhealthy.
func (s *Server) Health(context.Context) (*api.Health, error) {
	leader, self, known := s.LeaderInfo()
	if !known {
		return nil, api.Errorf(api.CodeNoLeader, "this server has no known leader")
	}
	snapshot := s.machine.Snapshot()
	return &api.Health{
		Role: api.RoleServer, Leader: leader.Name, Leading: self, Index: snapshot.Index(), Version: s.cfg.Version,
		Cluster: snapshot.ClusterID(),
	}, nil
}

func (s *Server) Leader(context.Context) (*api.Leader, error) {
	leader, _, known := s.LeaderInfo()
	if !known {
		return nil, api.Errorf(api.CodeNoLeader, "this server has no known leader")
	}
	return &leader, nil
}

// Members implements api.Operator. Each server returns its own view.
func (s *Server) Members(context.Context) ([]api.Member, error) {
	leader, _, _ := s.LeaderInfo()
	voters := make(map[string]bool)
	for _, peer := range s.node.Servers() {
		voters[string(peer.ID)] = peer.Suffrage == raft.Voter
	}
	snapshot := s.machine.Snapshot()
	// Hide agents that have been removed from the cluster but are still listed in gossip.
	out := slices.DeleteFunc(s.cfg.Membership.Members(), func(m api.Member) bool {
		if key := snapshot.MemberKey(m.ID); key != nil && key.Revoked && m.Role == api.RoleClient {
			return true
		}
		_, isPeer := voters[m.ID]
		return leader.ID != "" && m.Status == api.MemberFailed && !isPeer && snapshot.Node(m.NodeID) == nil
	})
	for i := range out {
		if m := &out[i]; m.Role == api.RoleServer {
			// The recorded error may be stale, because followers don't connect to each other and so never clear it.
			// Report it only if there is no leader or gossip confirms the incompatibility.
			if leader.ID == "" || !fsm.Compatible(m.StateVersions, s.requiredFSMVersion()) {
				m.Incompatible = s.incompatible.reason(m.ID)
			}
			m.Leader, m.Voter = m.ID == leader.ID, voters[m.ID]
		}
	}
	return out, nil
}

// RaftPeers implements api.Operator. Each server returns its latest configuration.
func (s *Server) RaftPeers(context.Context) ([]api.RaftPeer, error) {
	leader, _, _ := s.LeaderInfo()
	out := []api.RaftPeer{}
	for _, peer := range s.node.Servers() {
		id := string(peer.ID)
		p := api.RaftPeer{ID: id, Name: s.serverName(id), Address: string(peer.Address), Leader: id == leader.ID,
			Voter: peer.Suffrage == raft.Voter}
		m, seen := s.roster.Server(id)
		p.Alive = id == s.cfg.ID || m.Status == api.MemberAlive
		if p.Alive {
			p.LastSeen = "now"
		} else if seen {
			p.LastSeen = fmt.Sprintf("%s ago (%s)", time.Since(m.Since).Truncate(time.Second), m.Status)
		}
		out = append(out, p)
	}
	return out, nil
}

// serverName returns the display name of the server with the given ID.
func (s *Server) serverName(id string) string {
	if id == s.cfg.ID {
		return s.cfg.Name
	}
	if m, ok := s.roster.Server(id); ok && m.Name != "" {
		return m.Name
	}
	return id
}

// serverAddresses returns the RPC addresses of all servers, which nodes cache for reconnecting.
func (s *Server) serverAddresses() []string {
	var out []string
	for _, peer := range s.node.Servers() {
		out = append(out, string(peer.Address))
	}
	return out
}
