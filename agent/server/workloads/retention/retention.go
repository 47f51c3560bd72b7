// Package retention deletes the rows that the state no longer needs. Package fsm decides which those are.
package retention

import (
	"context"
	"fmt"
	"time"

	"cube/agent/server/core/loop"
	"cube/fsm"
)

const (
	reapBatchSize = 1000             // maximum number of rows in a log entry
	reapInterval  = 10 * time.Second // Garbage collection isn't urgent, so let expired rows accumulate between passes.
)

// Loop garbage collects old objects. It also writes a log entry when something is due to expire, because the state
// machine's clock only advances when an entry is applied.
type Loop struct{ loop.State }

// Run runs the loop until ctx is canceled or a Raft write fails.
func (r *Loop) Run(ctx context.Context) error { return loop.Run(ctx, r.Now, r.pass) }

func (r *Loop) pass(now time.Time) (loop.Wakeup, error) {
	wake := loop.Wakeup{Changes: [4]<-chan struct{}{r.Watch(fsm.TableAllocations), r.Watch(fsm.TableEvaluations)},
		Pause: reapInterval}
	snapshot := r.Machine.Snapshot()
	garbage, due := Due(snapshot), snapshot.Due()
	expired := due != 0 && due <= now.UnixNano()
	if garbage == nil && !expired {
		if due != 0 {
			wake.At = time.Unix(0, due)
		}
		return wake, nil
	}
	if garbage == nil {
		garbage = new(fsm.Reap)
	}
	if err := r.Apply(garbage); err != nil {
		return wake, fmt.Errorf("failed to garbage collect old objects: %w", err)
	}
	return loop.Wakeup{At: now}, nil // Run again immediately, since there may be more rows to delete.
}

// Due returns the next entry that deletes rows, or nil if there is nothing to delete.
func Due(s *fsm.Snapshot) *fsm.Reap {
	r := s.Garbage(reapBatchSize)
	if r == nil || len(r.Allocations)+len(r.Evaluations)+len(r.Jobs)+len(r.Nodes) == 0 {
		return nil
	}
	return r
}
