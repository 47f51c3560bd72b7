package dispatcher

import (
	"context"
	"time"

	"cube/agent/server/core/sessions"
	"cube/api"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/session"
)

// reporter returns the loop that reports this server's node sessions to the leader.
func (s *Service) reporter() *sessions.Reporter {
	return &sessions.Reporter{
		Server: s.replica.ID(), Boot: s.replica.Boot(), Registry: s.registry,
		Leader: func() string {
			leader, _, _ := s.replica.LeaderInfo()
			return leader.ID
		},
		LeaderChanged: s.replica.LeaderChanged,
		Send: func(ctx context.Context, leader string, r *rpc.SessionReport) (*rpc.SessionAnswer, error) {
			if leader == s.replica.ID() {
				return s.Sessions(ctx, r)
			}
			return s.peers.Peer(leader).Sessions(ctx, r)
		},
		Logger: s.logger.Named("sessions"),
	}
}

// Sessions implements rpc.Peer.
func (s *Service) Sessions(ctx context.Context, r *rpc.SessionReport) (*rpc.SessionAnswer, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	from, hasSession := session.From(ctx)
	fromThatServer := from.Role == api.RoleServer && from.Sender == r.Server
	forged := hasSession && !fromThatServer
	if r.Server == "" || forged {
		return nil, api.Errorf(api.CodeForbidden,
			"%s %.40q cannot report sessions on behalf of server %.40q", from.Role, from.Sender,
			r.Server)
	}
	return s.Directory(l).Report(r, time.Now()), nil
}
