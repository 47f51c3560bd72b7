// Package rebalance moves running instances to better nodes on request. Package scheduler finds the moves.
package rebalance

import (
	"context"

	"cube/agent/server/core/replica"
	"cube/agent/server/workloads/scheduling"
	"cube/api"
	"cube/fsm"
	"cube/fsm/balance"
	"cube/internal/model"
	"cube/scheduler"
)

// Service implements api.Rebalances. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	scheduling *scheduling.Service
}

// New returns the service.
func New(r *replica.Replica, scheduling *scheduling.Service) *Service {
	return &Service{replica: r, scheduling: scheduling}
}

// Lead advances the current rebalance.
func (s *Service) Lead(l *replica.Leadership) {
	moves := &Loop{State: s.replica.LoopState("balancer")}
	l.Go(moves.Run)
}

// PlanRebalance implements api.Rebalances.
func (s *Service) PlanRebalance(ctx context.Context, r api.RebalanceRequest) (*api.RebalancePlan, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return scheduling.OnLeader(ctx, s.scheduling,
		func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.RebalancePlan, error) {
			p, _ := Plan(snapshot, r.Budget, o)
			return p, nil
		})
}

// BeginRebalance implements api.Rebalances.
func (s *Service) BeginRebalance(ctx context.Context, r api.RebalanceRequest,
	w api.WriteMeta) (*api.RebalanceStatus, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	moves, err := scheduling.OnLeader(ctx, s.scheduling,
		func(snapshot *fsm.Snapshot, o scheduler.Options) ([]model.Move, error) {
			_, moves := Plan(snapshot, r.Budget, o)
			return moves, nil
		})
	switch {
	case err != nil:
		return nil, err
	case len(moves) == 0 && s.replica.Snapshot().Rebalancing() == nil:
		return &api.RebalanceStatus{Moves: []api.MoveView{}}, nil
	}
	return s.writeRebalance(&fsm.Rebalance{Begin: &balance.Request{Budget: r.Budget, Moves: moves}}, w)
}

// CancelRebalance implements api.Rebalances.
func (s *Service) CancelRebalance(_ context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
	return s.writeRebalance(&fsm.Rebalance{Cancel: true}, w)
}

func (s *Service) writeRebalance(b *fsm.Rebalance, w api.WriteMeta) (*api.RebalanceStatus, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if _, err := s.replica.Apply(b, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	return Status(s.replica.Snapshot()), nil
}

// Rebalance implements api.Rebalances.
func (s *Service) Rebalance(ctx context.Context, q api.Query) (*api.RebalanceStatus, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.RebalanceStatus]{
		Keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			keys := []fsm.WatchKey{{Table: fsm.TableRebalance}}
			if snapshot.Rebalancing() != nil { // progress depends on the status of the replacement allocations
				keys = append(keys, fsm.WatchKey{Table: fsm.TableAllocations})
			}
			return keys, nil
		},
		Get: func(snapshot *fsm.Snapshot) (*api.RebalanceStatus, error) {
			return Status(snapshot), nil
		},
	})
}
