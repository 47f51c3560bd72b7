package budget

import (
	"context"
	"time"

	"cube/internal/lib/signal"
)

// The memory of a shed connection is only free after the next garbage collection. A flood that fills the budget many
// times a second would allocate faster than the collector frees, and would use all processors. So each shedding adds to
// a debt of time. While the debt is high, Pace delays the large connections.
const (
	refillTime = 2 * time.Second        // the debt for shedding a whole budget
	freeDebt   = time.Second            // a debt up to this, as from ordinary shedding, delays nobody
	maxPause   = 500 * time.Millisecond // the longest pause, however much is shed
	// smallBytes is enough for a handshake and an ordinary request.
	smallBytes = 128 << 10
)

// addDebt accounts for shed bytes. b.mu must be held.
func (b *Budget) addDebt(bytes int64) {
	now := time.Since(b.created)
	debt := max(0, time.Duration(b.paidAt.Load())-now)
	debt += time.Duration(float64(refillTime) * float64(bytes) / float64(b.config.Limit))
	b.paidAt.Store(int64(now + min(debt, freeDebt+maxPause)))
}

// Pace pauses during a flood, if the connection is large and has just become larger than ever. Call it before each
// read, without any lock. ctx must be done once the connection is shed.
func (a *Account) Pace(ctx context.Context) {
	a.mu.Lock()
	growing := a.bytes > max(a.peak, smallBytes)
	a.peak = max(a.peak, a.bytes)
	a.mu.Unlock()
	if !growing {
		return
	}
	debt := time.Duration(a.budget.paidAt.Load()) - time.Since(a.budget.created)
	if pause := debt - freeDebt; pause > 0 {
		signal.Pause(ctx, pause)
	}
}
