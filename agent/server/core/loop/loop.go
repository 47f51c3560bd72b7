// Package loop is the frame of the leader's background loops. Each of them reads the replicated state, commits the
// changes that are due, and waits for the next change or deadline. Anything a loop keeps between passes is only a
// cache, so a new leader can start from scratch.
package loop

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/fsm"
	"cube/internal/lib/signal"
)

// State gives a loop access to the replicated state.
type State struct {
	Machine *fsm.Machine // read-only; use Apply to make changes
	// Now returns the cluster's time. If that jumps, all loops are restarted.
	Now func() time.Time
	// Apply commits a log entry. It returns an error if the write fails or the state machine rejects the entry.
	Apply  func(fsm.Body) error
	Logger hclog.Logger
}

// Watch returns a channel that is closed at the table's next change.
func (s *State) Watch(t fsm.Table) <-chan struct{} { return s.Machine.Watch(fsm.WatchKey{Table: t}) }

// Wakeup determines when a loop runs its next pass. The channels must be obtained before reading the state, or a change
// could be missed.
type Wakeup struct {
	Changes [4]<-chan struct{} // wake up when any of these is closed; nil channels are ignored
	At      time.Time          // wake up no later than this; zero means no deadline
	Pause   time.Duration      // how long to wait after a change, so that one pass handles a burst of changes
}

// Run calls the given function repeatedly until it returns an error or ctx is done.
func Run(ctx context.Context, clock func() time.Time, pass func(now time.Time) (Wakeup, error)) error {
	for ctx.Err() == nil {
		next, err := pass(clock())
		if err != nil {
			return err
		}
		next.Wait(ctx, clock)
	}
	return nil
}

// Wait blocks until the next pass is due or ctx is done.
func (n *Wakeup) Wait(ctx context.Context, clock func() time.Time) {
	var deadline <-chan time.Time
	if !n.At.IsZero() {
		timer := time.NewTimer(max(n.At.Sub(clock()), n.Pause))
		defer timer.Stop()
		deadline = timer.C
	}
	select {
	case <-n.Changes[0]:
	case <-n.Changes[1]:
	case <-n.Changes[2]:
	case <-n.Changes[3]:
	case <-deadline:
		return
	case <-ctx.Done():
		return
	}
	if n.Pause > 0 {
		signal.Pause(ctx, n.Pause)
	}
}

// MigrationInterval limits how often drains and rebalances react to allocation changes. If a thousand instances exit at
// once, the loops run ten passes per second rather than a thousand.
const MigrationInterval = 100 * time.Millisecond
