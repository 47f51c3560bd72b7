// Package loops contains the leader's background loops. They schedule jobs, judge deployments, drain nodes, launch
// periodic jobs, rebalance instances, declare nodes down, admit servers and delete old rows. The package also reports
// the progress of drains, rebalances and launches.
//
// All loops work the same way. A pass reads the replicated state and writes what is due. Then the loop waits for a
// change or a deadline. A loop only remembers things between passes to save work, so a new leader can start without
// them.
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
	Machine *fsm.Machine     // for reading
	Now     func() time.Time // clock for log entries, which never goes backward while this server is the leader
	// Apply commits an entry. It returns an error if the state rejects the entry, or if the entry could not be written.
	Apply  func(fsm.Body) error
	Logger hclog.Logger
}

func (s *State) watch(t fsm.Table) <-chan struct{} { return s.Machine.Watch(fsm.WatchKey{Table: t}) }

// wakeup determines when a loop makes its next pass. A pass must get the channels before it reads the state. Otherwise,
// it could miss a change.
type wakeup struct {
	changes [4]<-chan struct{} // the next pass starts when one of them is closed; nil channels are ignored
	at      time.Time          // the next pass starts at this time at the latest; zero: only after a change
	pause   time.Duration      // how long to wait after a change, so that one pass handles a burst of changes
}

// run calls pass until ctx ends, or until a pass fails.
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
