// Package nodes lists, drains and removes nodes, and marks those that stay unreachable as down.
package nodes

import (
	"context"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/members"
	"cube/agent/server/core/replica"
	"cube/agent/server/machines/membership"
	"cube/api"
	"cube/fsm"
)

// Service implements api.Nodes. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	roster     *members.Roster
	dispatcher *dispatcher.Service
	membership *membership.Service
}

// New returns the service.
func New(r *replica.Replica, roster *members.Roster, dispatcher *dispatcher.Service,
	membership *membership.Service) *Service {
	return &Service{replica: r, roster: roster, dispatcher: dispatcher, membership: membership}
}

// Lead advances drains, and detects failed nodes.
func (s *Service) Lead(l *replica.Leadership) {
	drains := &DrainLoop{State: s.replica.LoopState("drain")}
	l.Go(drains.Run)
	liveness := &Liveness{State: s.replica.LoopState("liveness"), Directory: s.dispatcher.Directory(l),
		Roster: s.roster, OtherVoters: s.replica.OtherVoters,
		StepDown: s.replica.TransferLeadership}
	l.Go(liveness.Run)
}

// RefusedClients implements api.Nodes.
func (s *Service) RefusedClients(ctx context.Context, q api.Query) ([]api.RefusedClient, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, api.Query{Stale: q.Stale}, replica.Lookup[[]api.RefusedClient]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableNodes}),
		Get: func(snapshot *fsm.Snapshot) ([]api.RefusedClient, error) {
			return s.dispatcher.ForeignClients(snapshot.ClusterID()), nil
		},
	})
}
