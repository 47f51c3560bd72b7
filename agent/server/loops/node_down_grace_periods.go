package loops

import (
	"time"

	"cube/agent/server/sessions"
	"cube/api"
)

const (
	// DefaultNodeGrace is how long a node has to reconnect once its session has closed and gossip has reported it as
	// failed. It is long enough to cover an agent restart.
	DefaultNodeGrace = 5 * time.Second
	// DefaultDisconnectAfter is how long a node has to reconnect if gossip has not reported it as failed.
	DefaultDisconnectAfter = 30 * time.Second
)

// GracePeriods defines how long a node can be out of contact before it is marked as down.
type GracePeriods struct {
	// Node is the grace period used when the session has closed and gossip reports the agent as failed.
	Node       time.Duration
	Disconnect time.Duration // Disconnect is the grace period used in all other cases.
}

// deadline returns the time at which a node will be marked as down, and the reason. ok is false while the node is
// connected: gossip alone never causes a node to be marked as down.
func (g GracePeriods) deadline(c sessions.Contact, gossip api.MemberStatus) (at time.Time, reason api.Reason, ok bool) {
	switch {
	case c.Connected:
		return time.Time{}, "", false
	// An agent that left gracefully may be restarting, so it gets more time.
	case c.Observed && gossip == api.MemberFailed:
		return c.Since.Add(g.Node), api.NewReason(api.ReasonAgentFailed), true
	case c.Observed:
		return c.Since.Add(g.Disconnect), api.NewReason(api.ReasonConnectionLost, g.Disconnect), true
	default:
		return c.Since.Add(g.Disconnect), api.NewReason(api.ReasonNoConnection, g.Disconnect), true
	}
}
