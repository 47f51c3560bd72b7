package rebalance

import (
	"context"
	"fmt"
	"time"

	"cube/agent/server/core/loop"
	"cube/fsm"
)

// Loop drives the current rebalance. Deadlines are replicated, so a new leader picks up where the previous one left
// off.
type Loop struct{ loop.State }

// Run runs the loop until ctx is canceled or a Raft write fails.
func (r *Loop) Run(ctx context.Context) error { return loop.Run(ctx, r.Now, r.pass) }

func (r *Loop) pass(now time.Time) (loop.Wakeup, error) {
	row := r.Watch(fsm.TableRebalance)
	allocations := r.Watch(fsm.TableAllocations)
	evaluations := r.Watch(fsm.TableEvaluations)
	s := r.Machine.Snapshot()
	if s.Rebalancing() == nil {
		return loop.Wakeup{Changes: [4]<-chan struct{}{row}}, nil
	}
	due, deadline := s.RebalanceDue(now.UnixNano())
	if due {
		if err := r.Apply(&fsm.Rebalance{}); err != nil {
			return loop.Wakeup{}, fmt.Errorf("failed to rebalance: %w", err)
		}
		return loop.Wakeup{At: now}, nil
	}
	next := loop.Wakeup{Changes: [4]<-chan struct{}{row, allocations, evaluations}, Pause: loop.MigrationInterval}
	if deadline != 0 {
		next.At = time.Unix(0, deadline)
	}
	return next, nil
}
