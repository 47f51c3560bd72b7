package loops

import (
	"context"
	"time"

	"cube/agent/server/members"
	"cube/agent/server/sessions"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// livenessInterval limits how often all nodes are scanned while nodes are connecting or disconnecting.
const livenessInterval = 250 * time.Millisecond

// Liveness marks unreachable nodes as down.
type Liveness struct {
	State
	Directory    *sessions.Directory
	Roster       *members.Roster
	GracePeriods GracePeriods

	massFailure massFailureDetector
}

// Run runs the loop until ctx is canceled or a Raft write fails. It wakes up on session changes, gossip events, node
// registrations and deadlines.
func (l *Liveness) Run(ctx context.Context) error { return run(ctx, time.Now, l.pass) }

func (l *Liveness) pass(now time.Time) (wakeup, error) {
	wake := wakeup{
		changes: [4]<-chan struct{}{l.Directory.Changed.Wait(), l.Roster.Changed.Wait(), l.watch(fsm.TableNodes)},
		pause:   livenessInterval,
	}
	due := make(map[api.Reason][]string) // node IDs
	up, overdue, soon := 0, 0, 0
	for n := range l.Machine.Snapshot().Nodes() {
		if n.Status == api.NodeDown {
			continue
		}
		up++
		at, reason, ok := l.GracePeriods.deadline(l.Directory.Contact(n.ID, now), l.Roster.Node(n.ID))
		if !ok {
			continue
		}
		if !at.After(now.Add(massFailureWindow)) {
			soon++
		}
		if at.After(now) {
			wake.at = api.Earliest(wake.at, at)
			continue
		}
		due[reason] = append(due[reason], n.ID)
		overdue++
	}
	if at := l.Directory.NextTimeout(now); !at.IsZero() && up > 0 {
		wake.at = api.Earliest(wake.at, at)
	}
	holding := !l.massFailure.until.IsZero()
	if until := l.massFailure.check(now, up, overdue, soon); !until.IsZero() {
		if !holding {
			l.Logger.Error("more than half of the nodes are disconnected: not marking them as down yet because the "+
				"servers may be at fault",
				"nodes", up, "disconnected", soon, "until", until.Format(time.RFC3339))
		}
		wake.at = api.Earliest(wake.at, until)
		return wake, nil
	}
	for reason, nodes := range due {
		l.Logger.Warn("marking nodes as down", "count", len(nodes), "reason", wording.Reason(reason), "nodes",
			nodes[:min(5, len(nodes))])
		if err := l.Apply(&fsm.NodesDown{Nodes: nodes, Reason: reason}); err != nil {
			return wake, err
		}
		l.massFailure.recordDown(now, len(nodes))
	}
	return wake, nil
}
