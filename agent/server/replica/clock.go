package replica

import (
	"sync"
	"time"
)

// clock provides timestamps for log entries. It follows the wall clock but never goes backward. If the previous
// leader's clock was ahead of ours, this clock keeps advancing from that leader's last timestamp rather than freezing
// until the wall clock catches up.
type clock struct {
	mu    sync.Mutex
	floor int64     // most recent timestamp, in Unix nanoseconds
	since time.Time // monotonic clock reading taken when the timestamp above was recorded
}

// begin initializes the clock with the timestamp of the previous leader's last entry.
func (c *clock) begin(at int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.floor = at
	c.since = time.Now()
}

// now returns the time in Unix nanoseconds.
func (c *clock) now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := time.Now()
	at := t.UnixNano()
	if !c.since.IsZero() {
		at = max(at, c.floor+int64(t.Sub(c.since)))
	}
	c.floor = at
	c.since = t
	return at
}
