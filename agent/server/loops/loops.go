// Package loops contains the leader's background loops. They schedule jobs, watch deployments, drain nodes, launch
// periodic jobs, scale tasks, rebalance instances, detect failed nodes, add servers and garbage collect old state. The
// package also reports the progress of drains, rebalances and launches.
//
// All loops follow the same pattern: read the replicated state, commit any changes that are due, and wait for the next
// change or deadline. Anything a loop keeps between passes is only a cache, so a new leader can start from scratch.
package loops

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/fsm"
	"cube/internal/signal"
)

// State gives a loop access to the replicated state.
type State struct {
	Machine *fsm.Machine // read-only; use Apply to make changes
	// Now returns the time used for log entries. It never goes backward while this server is the leader.
	Now func() time.Time
	// Apply commits a log entry. It returns an error if the write fails or the state machine rejects the entry.
	Apply  func(fsm.Body) error
	Logger hclog.Logger
}

func (s *State) watch(t fsm.Table) <-chan struct{} { return s.Machine.Watch(fsm.WatchKey{Table: t}) }

// wakeup determines when a loop runs its next pass. The channels must be obtained before reading the state, or a change
// could be missed.
type wakeup struct {
	changes [4]<-chan struct{} // wake up when any of these is closed; nil channels are ignored
	at      time.Time          // wake up no later than this; zero means no deadline
	pause   time.Duration      // how long to wait after a change, so that one pass handles a burst of changes
}

// run calls the given function repeatedly until it returns an error or ctx is done.
func run(ctx context.Context, clock func() time.Time, pass func(now time.Time) (wakeup, error)) error {
	for ctx.Err() == nil {
		next, err := pass(clock())
		if err != nil {
			return err
		}
		next.wait(ctx, clock)
	}
	return nil
}

func (n *wakeup) wait(ctx context.Context, clock func() time.Time) {
	var deadline <-chan time.Time
	if !n.at.IsZero() {
		timer := time.NewTimer(max(n.at.Sub(clock()), n.pause))
		defer timer.Stop()
		deadline = timer.C
	}
	select {
	case <-n.changes[0]:
	case <-n.changes[1]:
	case <-n.changes[2]:
	case <-n.changes[3]:
	case <-deadline:
		return
	case <-ctx.Done():
		return
	}
	if n.pause > 0 {
		signal.Pause(ctx, n.pause)
	}
}
