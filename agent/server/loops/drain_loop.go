package loops

import (
	"context"
	"fmt"
	"time"

	"cube/api"
	"cube/fsm"
)

// migrationInterval limits how often drains and rebalances react to allocation changes. If a thousand instances exit at
// once, the loops run ten passes per second rather than a thousand.
const migrationInterval = 100 * time.Millisecond

// Drains advances each drain to its next stage once its instances have left the node or its deadline has passed.
// Deadlines are replicated, so a new leader picks up where the previous one left off.
type Drains struct{ State }

// Run runs the loop until ctx is canceled or a Raft write fails.
func (d *Drains) Run(ctx context.Context) error { return run(ctx, d.Now, d.pass) }

func (d *Drains) pass(now time.Time) (wakeup, error) {
	nodes, allocations := d.watch(fsm.TableNodes), d.watch(fsm.TableAllocations)
	due, deadline := DueDrains(d.Machine.Snapshot(), now)
	for _, node := range due {
		if err := d.Apply(&fsm.DrainNode{Node: node}); err != nil {
			return wakeup{}, fmt.Errorf("failed to drain node %s: %w", node, err)
		}
	}
	switch {
	case len(due) > 0:
		return wakeup{at: now}, nil
	case deadline.IsZero(): // No drain is in progress.
		return wakeup{changes: [4]<-chan struct{}{nodes}}, nil
	}
	return wakeup{changes: [4]<-chan struct{}{nodes, allocations}, at: deadline, pause: migrationInterval}, nil
}

// DueDrains returns the IDs of the nodes whose drains are ready to advance to the next stage. It also returns the
// earliest deadline among the remaining drains, or zero if there are none.
func DueDrains(s *fsm.Snapshot, now time.Time) (due []string, deadline time.Time) {
	for n := range s.Nodes() {
		if !n.Drain.Active() {
			continue
		}
		expired := !now.Before(n.Drain.Deadline)
		if s.DrainDue(n, now.UnixNano()) &&
			(expired || len(pendingDataMigrations(s, n))+len(leavingVolumes(s, n)) == 0) {
			due = append(due, n.ID)
			continue
		}
		at := n.Drain.Deadline
		if n.Drain.Stage == api.DrainForced {
			// The deadline has passed and the remaining instances are stopping. The loop wakes up when they exit, so
			// this timer is only a fallback.
			at = now.Add(time.Hour)
		}
		if deadline.IsZero() || at.Before(deadline) {
			deadline = at
		}
	}
	return due, deadline
}
