package api

import (
	"context"
	"time"
)

// RestartTurnTimeout is how long a server keeps its turn if it doesn't come back. It covers a slow shutdown and the
// time to load a large state, and is short enough that a forgotten turn doesn't hold up an upgrade for long.
const RestartTurnTimeout = 2 * time.Minute

// RestartTurns lets servers restart one at a time.
type RestartTurns interface {
	// TakeRestartTurn asks whether the server that receives the request may restart now. If it may, no other server
	// gets a turn until this one has restarted and caught up, or until RestartTurnTimeout has passed. The method
	// doesn't wait for a turn: it returns CodeConflict with the reason. It is safe to retry.
	TakeRestartTurn(ctx context.Context, w WriteMeta) (*RestartTurn, error)
}

// RestartTurn allows a server to restart.
type RestartTurn struct {
	Server string // name
	// Expires is when the turn ends at the latest. It is zero if the server has nobody to take turns with, because it
	// is the only voter or hasn't been added to a cluster.
	Expires time.Time `json:",omitzero"`
	// PausesWrites is true if the cluster has only two voters, and so has no majority during the restart.
	PausesWrites bool `json:",omitempty"`
}

// RestartPeer contains the server-to-server RPCs for restart turns.
type RestartPeer interface {
	// GrantRestartTurn forwards a call of RestartTurns.TakeRestartTurn to the leader.
	GrantRestartTurn(ctx context.Context, r *RestartTurnRequest) (*RestartTurn, error)
	// Progress waits briefly until the server has applied the log up to index, and then reports how far it got. Any
	// server can handle this call.
	Progress(ctx context.Context, index *uint64) (*ServerProgress, error)
}

// RestartTurnRequest asks the leader for a turn on behalf of a user.
type RestartTurnRequest struct {
	Server string // Raft ID
	Boot   uint64 // see ServerProgress
	Who    string
	Audit  *AuditEntry `json:",omitempty"`
}

// ServerProgress tells the leader whether a server is following it.
type ServerProgress struct {
	Boot   uint64 // changes each time the server starts
	Leader string // Raft ID of the server's leader; "" if it has none
	Index  uint64 // last applied index
}
