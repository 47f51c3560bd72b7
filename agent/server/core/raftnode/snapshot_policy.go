package raftnode

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"cube/internal/lib/signal"
)

// retainSnapshots is the number of snapshots to keep. The older one is a fallback in case the latest is corrupt.
const retainSnapshots = 2

const (
	// trailingLogs is how many entries are kept after a snapshot, so that a follower that was briefly disconnected does
	// not need the whole snapshot. This is Raft's default. With a much lower number, a slow follower can get stuck in a
	// loop of installing snapshots (hashicorp/raft #697).
	trailingLogs = 10240
	// trailingSnapshots limits the size of those entries, which could otherwise fill the disk and the log cache. The
	// log reaches back this many snapshots at most, which is 64 to 384 MiB.
	trailingSnapshots = 4
	// noSnapshotThreshold disables Raft's automatic snapshots, which are triggered by entry count. See takeSnapshots.
	noSnapshotThreshold = 1 << 62
)

// A snapshot is triggered once the log has grown by the size of the previous snapshot, clamped to these bounds. We
// count bytes rather than entries because entry sizes vary by a factor of 1000. When the state is small, snapshots are
// cheap and are taken more often, which keeps the log short. A short log speeds up restarts. This matters because a
// server can't vote while it is restarting.
const (
	minSnapshotBytes = 16 << 20
	maxSnapshotBytes = 64 << 20
)

// setLimit sets the snapshot threshold based on the size of the previous snapshot.
func (a *adapter) setLimit(bytes int64) {
	limit := min(max(bytes, minSnapshotBytes), maxSnapshotBytes)
	a.limit.Store(limit + a.jitter(limit))
}

// jitter returns a random amount to add to the snapshot threshold, so that the servers don't all take snapshots at the
// same time.
func jitter(limit int64) int64 { return rand.Int64N(limit / 2) }

// count adds n bytes to the log size and requests a snapshot each time the size crosses a multiple of the threshold.
func (a *adapter) count(n int) {
	limit := a.limit.Load()
	due := a.bytes / limit
	a.bytes += int64(n)
	if a.bytes/limit > due {
		a.signal()
	}
}

func (a *adapter) signal() {
	select {
	case a.due <- struct{}{}:
	default: // already signaled
	}
}

// snapshotRetry is how long to wait before retrying a failed snapshot. Failures are usually caused by a full disk
// or an uncommitted configuration change.
const snapshotRetry = time.Minute

// snapshotHistory holds the applied index at each of the latest snapshots, oldest first.
type snapshotHistory [trailingSnapshots]uint64

func (h *snapshotHistory) add(index uint64) {
	copy(h[:], h[1:])
	h[len(h)-1] = index
}

// trailing returns how many entries to keep after a snapshot at the given index.
func (h *snapshotHistory) trailing(index uint64) uint64 {
	if h[0] == 0 {
		return trailingLogs
	}
	return min(trailingLogs, index-h[0])
}

func (n *Node) takeSnapshots(ctx context.Context, took func(time.Duration)) error {
	var history snapshotHistory
	for {
		select {
		case <-n.adapter.due:
		case <-ctx.Done():
			return nil
		}
		start := time.Now()
		index := n.AppliedIndex()
		configErr := n.setTrailingLogs(history.trailing(index))
		snapshotErr := n.Raft.Snapshot().Error() // The log must shrink even with the old setting.
		err := cmp.Or(configErr, snapshotErr)
		if err == nil {
			history.add(index)
			took(time.Since(start))
			continue
		}
		if errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, raft.ErrRaftShutdown) {
			continue
		}
		n.logger.Error("failed to take snapshot; the Raft log will keep growing until a snapshot succeeds",
			"error", err,
			"retry_in", snapshotRetry)
		if !signal.Pause(ctx, snapshotRetry) {
			return nil
		}
		n.adapter.signal()
	}
}

func (n *Node) setTrailingLogs(entries uint64) error {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	config := n.ReloadableConfig()
	config.TrailingLogs = entries
	return n.ReloadConfig(config)
}
