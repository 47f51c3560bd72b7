// Package backoff computes how long to wait before the next attempt. It reads no clock and keeps no state, so state
// machines can use it as well as retry loops.
package backoff

import "time"

// Delay returns first after n doublings, but at most limit. A negative n counts as 0. The result never overflows.
func Delay(first, limit time.Duration, n int) time.Duration {
	if n = max(n, 0); first > limit>>n {
		return limit
	}
	return first << n
}
