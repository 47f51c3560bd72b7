package nodes

import (
	"context"
	"slices"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/members"
	"cube/agent/server/core/sessions"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
)

// livenessInterval limits how often all nodes are scanned while nodes are connecting or disconnecting.
const livenessInterval = 250 * time.Millisecond

// pausedAfter is how late a pass must be to show that the leader itself was paused.
const pausedAfter = 3 * time.Second

// unreachableLimit is how long a leader waits before it steps down, once the reports of all other voters have timed
// out.
const unreachableLimit = 15 * time.Second

// Liveness marks unreachable nodes as down, and engines that stay down as lost.
type Liveness struct {
	loop.State
	Directory   *sessions.Directory
	Roster      *members.Roster
	OtherVoters func() []string // returns their IDs
	StepDown    func()

	unreachableSince time.Time
	massFailure      massFailureDetector
	engines          engineOutages
}

// Run runs the loop until ctx is canceled or a Raft write fails. It wakes up on session changes, gossip events, node
// registrations and deadlines.
func (l *Liveness) Run(ctx context.Context) error {
	return loop.Run(ctx, time.Now, awaitAfterPause(l.pass))
}

type passFunc = func(now time.Time) (loop.Wakeup, error)

// awaitAfterPause delays a pass that comes late. The nodes were silent because nobody listened, so they get time to
// reconnect. The delayed pass always runs, so that a leader that is always late still notices dead nodes.
func awaitAfterPause(pass passFunc) passFunc {
	var due time.Time
	return func(now time.Time) (loop.Wakeup, error) {
		if !due.IsZero() && now.Sub(due) > pausedAfter {
			due = time.Time{}
			return loop.Wakeup{At: now.Add(sessions.ServerTimeout)}, nil
		}
		wake, err := pass(now)
		due = wake.At
		return wake, err
	}
}

func (l *Liveness) pass(now time.Time) (loop.Wakeup, error) {
	wake := loop.Wakeup{
		Changes: [4]<-chan struct{}{l.Directory.Changed.Wait(), l.Roster.Changed.Wait(), l.Watch(fsm.TableNodes),
			l.Watch(fsm.TableSettings)},
		Pause: livenessInterval,
	}
	if l.stepDownIfUnreachable(now) {
		wake.At = now.Add(time.Second)
		return wake, nil
	}
	var lost []string
	lost, wake.At = l.engines.advance(l.Machine.Snapshot().Nodes(), now)
	if len(lost) > 0 {
		l.Logger.Warn("container engines are still down: replacing the instances that don't answer", "count", len(lost),
			"nodes", lost[:min(5, len(lost))])
		if err := l.Apply(&fsm.EnginesLost{Nodes: lost}); err != nil {
			return wake, err
		}
	}
	var grace GracePeriods
	grace.Node, grace.Disconnect = l.Machine.Snapshot().Settings().Scheduling.GracePeriods()
	due := make(map[api.Reason][]string) // node IDs
	up, overdue, soon := 0, 0, 0
	for n := range l.Machine.Snapshot().Nodes() {
		if n.Status == api.NodeDown {
			continue
		}
		up++
		contact := l.Directory.Contact(n.ID, now)
		silentServer := !contact.Connected && l.isSilentServer(n.ID, now)
		at, reason, ok := grace.deadline(contact, l.Roster.Node(n.ID), silentServer)
		if !ok {
			continue
		}
		if !at.After(now.Add(massFailureWindow)) {
			soon++
		}
		if at.After(now) {
			wake.At = api.Earliest(wake.At, at)
			continue
		}
		due[reason] = append(due[reason], n.ID)
		overdue++
	}
	if at := l.Directory.NextTimeout(now); !at.IsZero() && up > 0 {
		wake.At = api.Earliest(wake.At, at)
	}
	holding := !l.massFailure.until.IsZero()
	if until := l.massFailure.check(now, up, overdue, soon); !until.IsZero() {
		if !holding {
			l.Logger.Error("more than half of the nodes are disconnected: not marking them as down yet because the servers may be at fault",
				"nodes", up, "disconnected", soon, "until", until.Format(time.RFC3339))
		}
		wake.At = api.Earliest(wake.At, until)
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

// stepDownIfUnreachable reports whether no other voter gets through to this leader, and steps down if that lasts. Raft
// doesn't notice a closed port or a lost address, because the leader opens its connections. Nodes can't reach such a
// leader either, so their silence doesn't mean that they are down.
func (l *Liveness) stepDownIfUnreachable(now time.Time) bool {
	voters := l.OtherVoters()
	if len(voters) == 0 || slices.ContainsFunc(voters, func(id string) bool { return l.Directory.Reporting(id, now) }) {
		l.unreachableSince = time.Time{}
		return false
	}
	if l.unreachableSince.IsZero() {
		l.unreachableSince = now
	} else if now.Sub(l.unreachableSince) >= unreachableLimit {
		l.Logger.Error("no other server can connect to this leader, so it steps down: check its firewall and its address")
		l.unreachableSince = now
		l.StepDown()
	}
	return true
}

// isSilentServer reports whether the node's agent is also a server, and that server doesn't report to the leader.
func (l *Liveness) isSilentServer(node string, now time.Time) bool {
	m := l.Machine.Snapshot().MemberKey(l.Roster.ServerOn(node)) // Any node can invent a server in gossip.
	if m == nil || m.Role != api.RoleServer {
		return false
	}
	return !m.Revoked && !l.Directory.Reporting(m.ID, now)
}

// GracePeriods defines how long a node can be out of contact before it is marked as down.
type GracePeriods struct {
	// Node is the grace period used when the session has closed and gossip reports the agent as failed.
	Node       time.Duration
	Disconnect time.Duration // Disconnect is the grace period used in all other cases.
}

// deadline returns the time at which a node will be marked as down, and the reason. ok is false while the node is
// connected: gossip alone never causes a node to be marked as down.
func (g GracePeriods) deadline(c sessions.Contact, gossip api.MemberStatus,
	silentServer bool) (at time.Time, why api.Reason, ok bool) {
	switch {
	case c.Connected:
		return time.Time{}, "", false
	// An agent that left gracefully may be restarting, so it gets more time.
	case c.Observed && gossip == api.MemberFailed:
		return c.Since.Add(g.Node), reason.AgentFailed.New(), true
	// Nobody sees a session end if its server fails too. That server's other nodes need time to find a new one, but
	// the node in the same agent has failed with it.
	case silentServer && gossip == api.MemberFailed:
		grace := min(max(g.Node, sessions.ServerTimeout), g.Disconnect)
		return c.Since.Add(grace), reason.AgentFailed.New(), true
	case c.Observed:
		return c.Since.Add(g.Disconnect), reason.ConnectionLost.New(g.Disconnect), true
	default:
		return c.Since.Add(g.Disconnect), reason.NoConnection.New(g.Disconnect), true
	}
}
