// Package rebalance moves running instances to better nodes, on request or automatically. Package scheduler finds the
// moves.
package rebalance

import (
	"context"
	"fmt"

	"cube/agent/server/replica"
	"cube/agent/server/scheduling"
	"cube/api"
	"cube/fsm"
	"cube/fsm/balance"
	"cube/internal/lib/model"
	"cube/scheduler"
)

// Service implements api.Rebalances. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	scheduling *scheduling.Service
	auto       *api.RebalanceBudget

	quietHours QuietHours
}

// New returns the service. If auto is nil, it only rebalances on request.
func New(r *replica.Replica, scheduling *scheduling.Service, auto *api.RebalanceBudget) *Service {
	return &Service{replica: r, scheduling: scheduling, auto: auto}
}

// Lead starts automatic rebalances, and advances all rebalances.
func (s *Service) Lead(l *replica.Leadership) {
	moves := &Loop{State: s.replica.LoopState("balancer"), Auto: s.auto, Quiet: &s.quietHours,
		Options: s.scheduling.LeaderOptions(l)}
	l.Go(moves.Run)
}

// AddSettings implements status.Configured.
func (s *Service) AddSettings(settings map[string]string, _ func(string) string) {
	settings["quiet_hours"] = s.quietHours.String()
	settings["rebalance"] = ""
	if s.auto != nil {
		settings["rebalance"] = fmt.Sprintf("%+v", *s.auto)
	}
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
			return s.rebalanceStatus(snapshot), nil
		},
	})
}

// CheckQuietHours returns the error that SetQuietHours would return.
func CheckQuietHours(text string) error { return new(QuietHours).Set(text) }

// SetQuietHours replaces the quiet hours, such as "mon-fri 08:00-20:00 Europe/Berlin", and takes effect immediately. An
// empty string disables them. If the text is invalid, it returns an error and changes nothing.
func (s *Service) SetQuietHours(text string) error { return s.quietHours.Set(text) }

// rebalanceStatus reports the latest rebalance, and whether automatic rebalancing is waiting for quiet hours to end.
func (s *Service) rebalanceStatus(snapshot *fsm.Snapshot) *api.RebalanceStatus {
	status := Status(snapshot)
	if s.auto != nil {
		status.QuietUntil = s.quietHours.End(s.replica.Time())
	}
	return status
}
