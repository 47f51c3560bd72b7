package membership

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/members"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/rest"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// leaveTimeout is the timeout for leaving the cluster, including the leadership transfer and the configuration
// change.
const leaveTimeout = 15 * time.Second

// RemovePeer implements api.Servers. id may be a server ID, a unique ID prefix or an address.
func (s *Service) RemovePeer(ctx context.Context, id string, r api.ServerRemoval, w api.WriteMeta) error {
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return err
	}
	var found []raft.Server
	for _, peer := range s.replica.Servers() {
		hasIDPrefix := id != "" && strings.HasPrefix(string(peer.ID), id)
		if string(peer.Address) == id || hasIDPrefix {
			found = append(found, peer)
		}
	}
	if len(found) == 0 { // a server may have been accepted but never added to the configuration
		if m, err := s.FindMemberKey(api.RoleServer, id); err == nil && !s.replica.InConfiguration(m.ID) {
			if err := s.removeNode(r, w); err != nil {
				return err
			}
			return s.RevokeMember(m.ID, w)
		}
		return api.Errorf(api.CodeNotFound, "no Raft peer matches %.40q. Check 'cube operator raft list-peers'", id)
	}
	peer, err := view.Resolve("server", id, found, func(p raft.Server) string { return string(p.ID) })
	if err != nil {
		return err
	}
	if string(peer.ID) == s.replica.ID() {
		return s.stepDown()
	}
	if err := s.checkQuorumWithout(string(peer.ID)); err != nil {
		return err
	}
	if err := s.images.CheckImagesWithout(ctx, peer.ID); err != nil {
		return err
	}
	// Only the state machine knows whether the node may go, so this comes after the server's checks and before its
	// removal.
	if err := s.removeNode(r, w); err != nil {
		return err
	}
	// Record the decision first, so that the next leader can finish the removal if the current leader fails.
	leaving := &fsm.RevokeMember{ID: string(peer.ID), Later: true}
	w = auditlog.About(w, s.replica.ServerName(leaving.ID), "")
	if _, err := s.replica.Apply(leaving, replica.UserOrigin(w)); err != nil {
		return err
	}
	if err := s.replica.Raft().RemoveServer(peer.ID, 0, members.ChangeTimeout).Error(); err != nil {
		return fmt.Errorf("failed to remove server %s: %w", peer.ID, replica.RaftError(err))
	}
	s.logger.Info("removed server at operator's request", "server", peer.ID, "address", peer.Address)
	_, err = s.replica.Apply(&fsm.RevokeMember{ID: leaving.ID}, replica.LoopOrigin("members"))
	return err
}

// removeNode removes the node that goes with a server, unless an earlier attempt has done so.
func (s *Service) removeNode(r api.ServerRemoval, w api.WriteMeta) error {
	if r.Node == "" {
		return nil
	}
	snapshot := s.replica.Snapshot()
	key := snapshot.MemberKey(r.Node)
	var body fsm.Body
	var name string
	n := snapshot.Node(r.Node)
	switch {
	case n != nil:
		body, name = &fsm.RemoveNode{Node: n.ID, Force: r.Force}, n.Name
	case key == nil || key.Role != api.RoleClient:
		return api.Errorf(api.CodeNotFound, "no node has the ID %.40q", r.Node)
	case key.Revoked:
		return nil
	default: // The node has been offline for so long that only its key remains.
		body, name = &fsm.RevokeMember{ID: key.ID}, key.Name
	}
	w.RequestID = "" // Otherwise, the server's removal would be taken for a duplicate.
	w = auditlog.About(w, name, auditlog.Fields("id", r.Node))
	if w.Audit != nil {
		w.Audit.Action = "node.remove"
	}
	_, err := s.replica.Apply(body, replica.UserOrigin(w))
	return err
}

// stepDown hands the leader's own removal to its successor. If all goes well, it returns CodeNotLeader, so that the
// request is forwarded.
func (s *Service) stepDown() error {
	if err := s.checkCanLeave(); err != nil {
		return err
	}
	s.replica.TransferLeadership()
	return api.Errorf(api.CodeNotLeader, "server %s can only be removed once another server leads", s.replica.Name())
}

func (s *Service) checkCanLeave() error {
	if len(s.replica.OtherVoters()) == 0 {
		return api.Errorf(api.CodeForbidden,
			"this server is the only voter and cannot leave the cluster: stop the agent instead")
	}
	return s.checkQuorumWithout(s.replica.ID())
}

// Leave implements api.Servers. The server transfers leadership and is removed from the cluster by the new leader,
// after which Run returns.
func (s *Service) Leave(ctx context.Context) error {
	if err := s.checkCanLeave(); err != nil {
		return err
	}
	w := auditlog.About(api.WriteMeta{Audit: api.AuditFrom(ctx)}, s.replica.Name(), "")
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := s.leave(ctx); err != nil {
		return err
	}
	s.logger.Info("left the cluster")
	s.leaveOnce.Do(func() { close(s.leaving) })
	return nil
}

// checkQuorumWithout returns an error if removing the given voter would leave too few live voters for a quorum. A
// failed voter can always be removed as long as the cluster has a leader.
func (s *Service) checkQuorumWithout(id string) error {
	voters, alive := 0, 0
	for _, peer := range s.replica.Servers() {
		if peer.Suffrage != raft.Voter || string(peer.ID) == id {
			continue
		}
		voters++
		if m, known := s.roster.Server(string(peer.ID)); !known || m.Status == api.MemberAlive {
			alive++
		}
	}
	if alive <= voters/2 {
		return api.Errorf(api.CodeForbidden, "only %d of the remaining %d servers are alive, which is not a majority", alive, voters).
			WithHint("Start the other servers, or first give up the lost ones with 'cube node recover'")
	}
	return nil
}

func (s *Service) leave(ctx context.Context) error {
	s.replica.TransferLeadership()
	for {
		changed := s.replica.LeaderChanged()
		leader, self, known := s.replica.LeaderInfo()
		if known && !self {
			cluster := rest.NewTransportClient(s.peers.Transport(leader.ID))
			err := cluster.RemovePeer(ctx, s.replica.ID(), api.ServerRemoval{}, api.WriteMeta{})
			if err == nil {
				return nil
			}
			if api.CodeOf(err) != api.CodeNotLeader {
				return fmt.Errorf("leader %s failed to remove this server: %w", leader.Name, err)
			}
		}
		if !signal.Wait(ctx, changed, time.Now().Add(replica.LeadRetry)) {
			return api.Errorf(api.CodeNoLeader,
				"no other server became leader within %s: this server is still in the cluster", leaveTimeout)
		}
	}
}
