package loops

import (
	"context"
	"fmt"
	"time"

	"cube/fsm"
)

const (
	reapBatchSize = 1000             // maximum number of rows in a log entry
	reapInterval  = 10 * time.Second // Garbage collection isn't urgent, so let expired rows accumulate between passes.
)

// Retention garbage collects old objects. It also writes a log entry when something is due to expire, because the state
// machine's clock only advances when an entry is applied.
type Retention struct{ State }

// Run runs the loop until ctx is canceled or a Raft write fails.
func (r *Retention) Run(ctx context.Context) error { return run(ctx, r.Now, r.pass) }

func (r *Retention) pass(now time.Time) (wakeup, error) {
	wake := wakeup{changes: [4]<-chan struct{}{r.watch(fsm.TableAllocations), r.watch(fsm.TableEvaluations)},
		pause: reapInterval}
	snapshot := r.Machine.Snapshot()
	garbage, due := snapshot.Garbage(reapBatchSize), snapshot.Due()
	if empty(garbage) && (due == 0 || due > now.UnixNano()) {
		if due != 0 {
			wake.at = time.Unix(0, due)
		}
		return wake, nil
	}
	if garbage == nil {
		garbage = new(fsm.Reap)
	}
	if err := r.Apply(garbage); err != nil {
		return wake, fmt.Errorf("failed to garbage collect old objects: %w", err)
	}
	return wakeup{at: now}, nil // Run again immediately, since there may be more rows to delete.
}

func empty(r *fsm.Reap) bool {
	return r == nil || len(r.Allocations)+len(r.Evaluations)+len(r.Jobs)+len(r.Nodes) == 0
}
