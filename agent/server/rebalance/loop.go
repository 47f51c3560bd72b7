package rebalance

import (
	"context"
	"fmt"
	"time"

	"cube/agent/server/loop"
	"cube/api"
	"cube/fsm"
	"cube/fsm/balance"
	"cube/internal/lib/model"
	"cube/scheduler"
)

// rebalanceCooldown is the minimum time before the next automatic rebalance after a move has failed. The move would
// probably fail again, so give the operator time to investigate.
const rebalanceCooldown = time.Hour

// Loop drives the current rebalance and starts automatic ones. Deadlines are replicated, so a new leader picks up
// where the previous one left off.
type Loop struct {
	loop.State
	Auto    *api.RebalanceBudget // limits for automatic rebalancing; nil disables it
	Quiet   *QuietHours          // no automatic rebalance starts during quiet hours
	Options func(now time.Time) scheduler.Options

	lastSearch time.Time // when the loop last considered an automatic rebalance
}

// Run runs the loop until ctx is canceled or a Raft write fails.
func (r *Loop) Run(ctx context.Context) error {
	r.lastSearch = r.Now() // Delay the first automatic rebalance, because a new leader hasn't heard from all nodes yet.
	return loop.Run(ctx, r.Now, r.pass)
}

func (r *Loop) pass(now time.Time) (loop.Wakeup, error) {
	row, allocations, evaluations := r.Watch(fsm.TableRebalance), r.Watch(fsm.TableAllocations),
		r.Watch(fsm.TableEvaluations)
	quiet := r.Quiet.changed.Wait()
	s := r.Machine.Snapshot()
	entry, at := r.due(s, now)
	if entry != nil {
		// A conflict means that a user started or canceled a rebalance concurrently. The user's change takes
		// precedence.
		if err := r.Apply(entry); err != nil && api.CodeOf(err) != api.CodeConflict {
			return loop.Wakeup{}, fmt.Errorf("failed to rebalance: %w", err)
		}
		return loop.Wakeup{At: now}, nil
	}
	if s.Rebalancing() == nil {
		return loop.Wakeup{Changes: [4]<-chan struct{}{row, quiet}, At: at}, nil
	}
	return loop.Wakeup{Changes: [4]<-chan struct{}{row, allocations, evaluations}, At: at,
		Pause: loop.MigrationInterval}, nil
}

// due returns the log entry to write now. If there is none, it returns the time of the next check, or zero to wait for
// a change.
func (r *Loop) due(s *fsm.Snapshot, now time.Time) (entry *fsm.Rebalance, at time.Time) {
	if s.Rebalancing() != nil {
		due, deadline := s.RebalanceDue(now.UnixNano())
		switch {
		case due:
			return &fsm.Rebalance{}, time.Time{}
		case deadline != 0:
			at = time.Unix(0, deadline)
		}
		return nil, at
	}
	if r.Auto == nil {
		return nil, time.Time{}
	}
	if earliest := r.earliest(s.LatestRebalance()); now.Before(earliest) {
		return nil, earliest
	}
	if end := r.Quiet.End(now); !end.IsZero() {
		return nil, end
	}
	r.lastSearch = now
	_, moves, _ := findMoves(s, *r.Auto, r.Auto.MaxMoves, r.Options(now))
	if len(moves) == 0 {
		return nil, r.earliest(nil)
	}
	r.Logger.Info("starting automatic rebalance", "moves", len(moves))
	return &fsm.Rebalance{Begin: &balance.Request{Budget: *r.Auto, Automatic: true, Moves: moves}}, time.Time{}
}

// earliest returns the earliest start time for the next automatic rebalance, given the previous rebalance.
func (r *Loop) earliest(last *model.Rebalance) time.Time {
	at := r.lastSearch.Add(r.Auto.Per)
	if last == nil {
		return at
	}
	pause := r.Auto.Per
	for i := range last.Moves {
		if m := &last.Moves[i]; m.Stage == api.MoveDropped && !m.BegunAt.IsZero() {
			pause = max(pause, rebalanceCooldown)
		}
	}
	if after := last.StartedAt.Add(pause); after.After(at) {
		return after
	}
	return at
}
