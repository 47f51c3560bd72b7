// Package backoff computes how long to wait before the next attempt. It reads no clock and keeps no state, so state
// machines can use it as well as retry loops. Callers add jitter if many machines may retry at once.
//
// Reschedule delays and the port quarantine don't use this package. They end up in the replicated state, and must not
// change when somebody tunes retries.
package backoff

import "time"

// Delay returns first after n doublings, but at most limit. A negative n counts as 0. The result never overflows.
func Delay(first, limit time.Duration, n int) time.Duration {
	n = max(n, 0)
	if first > limit>>n {
		return limit
	}
	return first << n
}

// Next is Delay for callers that remember the previous delay instead of a count. It returns first if previous is 0.
func Next(first, limit, previous time.Duration) time.Duration {
	return min(max(first, 2*previous), limit)
}
