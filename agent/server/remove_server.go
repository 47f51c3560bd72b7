package server

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/members"
	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

// leaveTimeout is the timeout for leaving the cluster, including the leadership transfer and the configuration
// change.
const leaveTimeout = 15 * time.Second

// RemovePeer implements api.Operator. id may be a server ID, a unique ID prefix or an address.
func (s *Server) RemovePeer(ctx context.Context, id string, w api.WriteMeta) error {
	if _, err := s.currentLeadership(); err != nil {
		return err
	}
	var found []raft.Server
	for _, peer := range s.node.Servers() {
		if string(peer.Address) == id || id != "" && strings.HasPrefix(string(peer.ID), id) {
			found = append(found, peer)
		}
	}
	if len(found) == 0 { // a server may have been accepted but never added to the configuration
		if m, err := s.findMemberKey(api.RoleServer, id); err == nil && !s.inConfiguration(m.ID) {
			return s.revokeMember(m.ID, w)
		}
		return api.Errorf(api.CodeNotFound, "no Raft peer matches %.40q. Check 'cube operator raft list-peers'", id)
	}
	peer, err := resolve("server", id, found, func(p raft.Server) string { return string(p.ID) })
	if err != nil {
		return err
	}
	if string(peer.ID) == s.cfg.ID {
		return api.Errorf(api.CodeInvalid, "server %s is the leader: run 'cube server leave' on that server instead",
			peer.ID)
	}
	if err := s.checkQuorumWithout(string(peer.ID)); err != nil {
		return err
	}
	if err := s.checkImagesWithout(ctx, peer.ID); err != nil {
		return err
	}
	// Record the decision first, so that the next leader can finish the removal if the current leader fails.
	leaving := &fsm.RevokeMember{ID: string(peer.ID), Later: true}
	if _, err := s.proposer.apply(leaving, userOrigin(about(w, s.serverName(leaving.ID), ""))); err != nil {
		return err
	}
	if err := s.node.RemoveServer(peer.ID, 0, members.ChangeTimeout).Error(); err != nil {
		return fmt.Errorf("failed to remove server %s: %w", peer.ID, raftError(err))
	}
	s.logger.Info("removed server at operator's request", "server", peer.ID, "address", peer.Address)
	_, err = s.proposer.apply(&fsm.RevokeMember{ID: leaving.ID}, loopOrigin("members"))
	return err
}

// Leave implements api.Operator. The server transfers leadership and is removed from the cluster by the new leader,
// after which Run returns.
func (s *Server) Leave(ctx context.Context) error {
	if s.otherVoters() == 0 {
		return api.Errorf(api.CodeForbidden,
			"this server is the only voter and cannot leave the cluster: stop the agent instead")
	}
	if err := s.checkQuorumWithout(s.cfg.ID); err != nil {
		return err
	}
	if err := s.recordChange(ctx, about(api.WriteMeta{Audit: api.AuditFrom(ctx)}, s.cfg.Name, "").Audit); err != nil {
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
func (s *Server) checkQuorumWithout(id string) error {
	voters, alive := 0, 0
	for _, peer := range s.node.Servers() {
		if peer.Suffrage != raft.Voter || string(peer.ID) == id {
			continue
		}
		voters++
		if m, known := s.roster.Server(string(peer.ID)); !known || m.Status == api.MemberAlive {
			alive++
		}
	}
	if alive <= voters/2 {
		return api.Errorf(api.CodeForbidden, "only %d of the remaining %d servers are alive, which is not a majority. "+
			"Start the other servers, or remove lost servers with 'cube operator raft remove-peer'", alive, voters)
	}
	return nil
}

func (s *Server) leave(ctx context.Context) error {
	s.transferLeadership()
	for {
		changed := s.LeaderChanged()
		leader, self, known := s.LeaderInfo()
		if known && !self {
			err := s.cfg.NewCluster(s.Transport(leader.ID)).RemovePeer(ctx, s.cfg.ID, api.WriteMeta{})
			if err == nil {
				return nil
			}
			if api.CodeOf(err) != api.CodeNotLeader {
				return fmt.Errorf("leader %s failed to remove this server: %w", leader.Name, err)
			}
		}
		if !signal.Wait(ctx, changed, time.Now().Add(leadRetry)) {
			return api.Errorf(api.CodeNoLeader,
				"no other server became leader within %s: this server is still in the cluster", leaveTimeout)
		}
	}
}

// removed reports whether this server is absent from its latest Raft configuration. A removed server receives the log
// entry that removes it but never learns whether the entry was committed. An election could still roll the entry back,
// so the server keeps running.
func (s *Server) removed() bool {
	return len(s.node.Servers()) > 0 && !s.inConfiguration(s.cfg.ID)
}
