package raftnode

import (
	"math/rand/v2"
	"time"
)

// A snapshot is due when the log since the last one is as large as that snapshot, within these limits. The number of
// entries would be a bad measure, because their sizes differ by a factor of 1000. A small state is written quickly, and
// keeps the log short. That matters after a restart, because a server cannot vote while it replays its log.
const (
	minSnapshotBytes = 16 << 20
	maxSnapshotBytes = 64 << 20
	// throttleInterval is how long a snapshot is written between two pauses. Each pause is as long as the write before
	// it. Snapshots are not urgent, and writing a million allocations would keep a core busy for seconds.
	throttleInterval = 5 * time.Millisecond
	// maxPause is the maximum pause, for example after a write that waited for a slow disk.
	maxPause = 10 * throttleInterval
)

// setLimit sets the limit for the next snapshot from the size of the last one.
func (a *adapter) setLimit(bytes int64) {
	limit := min(max(bytes, minSnapshotBytes), maxSnapshotBytes)
	a.limit.Store(limit + a.jitter(limit))
}

// jitter returns a random addition to the limit. All servers apply the same entries, and should not write their
// snapshots at the same time.
func jitter(limit int64) int64 { return rand.Int64N(limit / 2) }

// count signals due when a snapshot is due, and again each time the log has grown by the limit.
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
