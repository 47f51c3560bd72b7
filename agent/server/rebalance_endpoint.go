package server

import (
	"context"

	"cube/agent/server/loops"
	"cube/api"
	"cube/fsm"
	"cube/fsm/balance"
	"cube/scheduler"
)

// PlanRebalance implements api.Rebalances.
func (s *Server) PlanRebalance(ctx context.Context, r api.RebalanceRequest) (*api.RebalancePlan, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return onLeader(ctx, s, func(snapshot *fsm.Snapshot, o scheduler.Options) (*api.RebalancePlan, error) {
		p, _ := loops.PlanRebalance(snapshot, r.Budget, o)
		return p, nil
	})
}

// BeginRebalance implements api.Rebalances.
func (s *Server) BeginRebalance(ctx context.Context, r api.RebalanceRequest,
	w api.WriteMeta) (*api.RebalanceStatus, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	moves, err := onLeader(ctx, s, func(snapshot *fsm.Snapshot, o scheduler.Options) ([]api.Move, error) {
		_, moves := loops.PlanRebalance(snapshot, r.Budget, o)
		return moves, nil
	})
	switch {
	case err != nil:
		return nil, err
	case len(moves) == 0 && s.machine.Snapshot().Rebalancing() == nil:
		return &api.RebalanceStatus{Moves: []api.MoveView{}}, nil
	}
	return s.writeRebalance(&fsm.Rebalance{Begin: &balance.Request{Budget: r.Budget, Moves: moves}}, w)
}

// CancelRebalance implements api.Rebalances.
func (s *Server) CancelRebalance(_ context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
	return s.writeRebalance(&fsm.Rebalance{Cancel: true}, w)
}

func (s *Server) writeRebalance(b *fsm.Rebalance, w api.WriteMeta) (*api.RebalanceStatus, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	if _, err := s.proposer.apply(b, userOrigin(w)); err != nil {
		return nil, err
	}
	return loops.RebalanceStatus(s.machine.Snapshot()), nil
}

// Rebalance implements api.Rebalances.
func (s *Server) Rebalance(ctx context.Context, q api.Query) (*api.RebalanceStatus, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[*api.RebalanceStatus]{
		keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			keys := []fsm.WatchKey{{Table: fsm.TableRebalance}}
			if snapshot.Rebalancing() != nil { // progress depends on the status of the replacement allocations
				keys = append(keys, fsm.WatchKey{Table: fsm.TableAllocations})
			}
			return keys, nil
		},
		get: func(snapshot *fsm.Snapshot) (*api.RebalanceStatus, error) {
			return s.rebalanceStatus(snapshot), nil
		},
	})
}
