package edge

import (
	"context"
	"encoding/json"
	"net"
	"time"

	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// successorInterval is how long a replaced process may keep a connection that is no longer allowed.
const successorInterval = 500 * time.Millisecond

// followSuccessor keeps the services of the remaining connections up to date until ctx is done. The agent only talks to
// the current process.
func (p *process) followSuccessor(ctx context.Context) {
	for signal.Pause(ctx, successorInterval) {
		if err := p.updateFromSuccessor(); err != nil {
			p.log.Debug("failed to get updates from the current process", "error", err)
		}
	}
}

func (p *process) updateFromSuccessor() error {
	conn, err := net.Dial("unix", "../"+socketFile)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(callTimeout)) // only fails on a closed connection
	if err := send(conn, request{Method: methodChanges, Followed: p.table.InUse()}); err != nil {
		return err
	}
	var u rpc.RoutingUpdate
	if err := json.NewDecoder(conn).Decode(&u); err != nil || len(u.Services) == 0 {
		return err
	}
	p.table.Apply(&u)
	p.streams.Enforce()
	return nil
}
