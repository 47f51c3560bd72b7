package raftnode

import "math/rand/v2"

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
