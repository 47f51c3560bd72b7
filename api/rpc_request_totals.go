package api

import "time"

// RequestTotal is a reading of an edge's request counter for one service. The average number of requests in flight is
// computed from two readings. Reading doesn't reset the counter, so any server can read it.
type RequestTotal struct {
	// Counter identifies the counter. It changes when the counter is reset, for example when the edge process restarts.
	Counter uint64
	Elapsed time.Duration // the counter's age, according to the edge's monotonic clock
	// Busy is the sum of the durations of all requests, including those still in flight. It wraps around on overflow,
	// so only differences are meaningful.
	Busy time.Duration
}

// AverageSince returns the average number of requests in flight since an earlier reading. It returns false if the
// readings are from different counters or out of order.
func (t RequestTotal) AverageSince(earlier RequestTotal) (float64, bool) {
	busy := t.Busy - earlier.Busy
	elapsed := t.Elapsed - earlier.Elapsed
	if t.Counter != earlier.Counter || elapsed <= 0 || busy < 0 {
		return 0, false
	}
	return float64(busy) / float64(elapsed), true
}
