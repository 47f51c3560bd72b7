package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/fsm"
)

// Health implements api.Servers. Each server reports its own health. A server with no known leader is considered
// unhealthy.
func (s *Service) Health(context.Context) (*api.Health, error) {
	leader, self, known := s.replica.LeaderInfo()
	if !known {
		return nil, api.Errorf(api.CodeNoLeader, "this server has no known leader")
	}
	snapshot := s.replica.Snapshot()
	return &api.Health{
		Role: api.RoleServer, Leader: leader.Name, Leading: self, Index: snapshot.Index(), Version: s.cfg.Version,
		Cluster: snapshot.ClusterID(), LowDisk: s.replica.LowDisk(),
	}, nil
}

// Leader implements api.Servers.
func (s *Service) Leader(context.Context) (*api.Leader, error) {
	leader, _, known := s.replica.LeaderInfo()
	if !known {
		return nil, api.Errorf(api.CodeNoLeader, "this server has no known leader")
	}
	return &leader, nil
}

// Members implements api.Servers. Each server returns its own view.
func (s *Service) Members(context.Context) ([]api.Member, error) {
	leader, _, _ := s.replica.LeaderInfo()
	voters := make(map[string]bool)
	for _, peer := range s.replica.Servers() {
		voters[string(peer.ID)] = peer.Suffrage == raft.Voter
	}
	snapshot := s.replica.Snapshot()
	// Hide agents that have been removed from the cluster but are still listed in gossip.
	out := slices.DeleteFunc(s.cfg.Gossip.Members(), func(m api.Member) bool {
		key := snapshot.MemberKey(m.ID)
		revoked := key != nil && key.Revoked
		if revoked && m.Role == api.RoleClient {
			return true
		}
		if leader.ID == "" || m.Status != api.MemberFailed {
			return false
		}
		_, isPeer := voters[m.ID]
		return !isPeer && snapshot.Node(m.NodeID) == nil
	})
	for i := range out {
		if n := snapshot.Node(out[i].ID); n != nil { // in gossip, a node can use any name
			out[i].Name = n.Name
			readyBehindNAT := n.BehindNAT() && n.Status == api.NodeReady
			if out[i].Status == api.MemberFailed && readyBehindNAT {
				out[i].Status = api.MemberAlive // Gossip may not get through, but the node's session does.
			}
		}
		if m := &out[i]; m.Role == api.RoleServer {
			// The recorded error may be stale, because followers don't connect to each other and so never clear it.
			// Report it only if there is no leader or gossip confirms the incompatibility.
			if leader.ID == "" || !fsm.Compatible(m.StateVersions, s.peers.RequiredFSMVersion()) {
				m.Incompatible = s.peers.WhyIncompatible(m.ID)
			}
			m.Leader, m.Voter = m.ID == leader.ID, voters[m.ID]
		}
	}
	return out, nil
}

// RaftPeers implements api.Servers. Each server returns its latest configuration.
func (s *Service) RaftPeers(context.Context) ([]api.RaftPeer, error) {
	leader, _, _ := s.replica.LeaderInfo()
	out := []api.RaftPeer{}
	for _, peer := range s.replica.Servers() {
		id := string(peer.ID)
		p := api.RaftPeer{ID: id, Name: s.replica.ServerName(id), Address: string(peer.Address),
			Leader: id == leader.ID,
			Voter:  peer.Suffrage == raft.Voter}
		m, seen := s.roster.Server(id)
		p.Alive = id == s.replica.ID() || m.Status == api.MemberAlive
		if p.Alive {
			p.LastSeen = "now"
		} else if seen {
			p.LastSeen = fmt.Sprintf("%s ago (%s)", time.Since(m.Since).Truncate(time.Second), m.Status)
		}
		out = append(out, p)
	}
	return out, nil
}
