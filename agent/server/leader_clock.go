package server

import (
	"sync"
	"time"
)

// clock provides the time of log entries. It is this machine's time, but never earlier than that of the previous entry.
// If an earlier leader's clock was ahead, time continues from there at normal speed, until this machine's clock catches
// up. Otherwise, the state's time would stop for that long, because it cannot go back.
type clock struct {
	mu    sync.Mutex
	floor int64     // time at since, in Unix nanoseconds
	since time.Time // with a monotonic reading
}

// begin starts the clock. at is the time of the last entry that an earlier leader wrote.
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
