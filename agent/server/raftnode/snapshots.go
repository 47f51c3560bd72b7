package raftnode

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"cube/internal/signal"
)

// snapshotRetry is how long to wait before retrying a failed snapshot. Failures are usually caused by a full disk
// or an uncommitted configuration change.
const snapshotRetry = time.Minute

func (n *Node) takeSnapshots(ctx context.Context, took func(time.Duration)) error {
	for {
		select {
		case <-n.adapter.due:
		case <-ctx.Done():
			return nil
		}
		start := time.Now()
		err := n.Raft.Snapshot().Error()
		switch {
		case err == nil:
			took(time.Since(start))
		case errors.Is(err, raft.ErrNothingNewToSnapshot), errors.Is(err, raft.ErrRaftShutdown):
		default:
			n.logger.Error("failed to take snapshot; the Raft log will keep growing until a snapshot succeeds",
				"error", err,
				"retry_in", snapshotRetry)
			if !signal.Pause(ctx, snapshotRetry) {
				return nil
			}
			n.adapter.signal()
		}
	}
}
