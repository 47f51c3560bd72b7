package model

import (
	"math"
	"time"

	"cube/api"
)

// RescheduleTracker tracks how many times a slot has been rescheduled after a failure. The first instance in a slot has
// the zero value.
type RescheduleTracker struct {
	Since  int64  // start of the current interval, in Unix nanoseconds
	Used   uint32 // replacements in the current interval
	Streak uint32 // Streak counts consecutive replacements that failed quickly. It determines the backoff delay.
}

// RescheduleHistory holds the information needed to decide how to reschedule a failed instance.
type RescheduleHistory struct {
	Tracker  RescheduleTracker
	PlacedAt int64 // Unix nanoseconds, from the leader's clock
	EndedAt  int64 // Unix nanoseconds, from the leader's clock
	// FailedNodes lists the nodes where instances with the same slot and version recently failed, most recent first.
	FailedNodes []string
}

// NextReschedule returns the RescheduleTracker for a failed instance's replacement and the earliest time it can be
// placed, in Unix nanoseconds. ok is false if no attempts remain.
func NextReschedule(r api.Reschedule, p RescheduleHistory) (next RescheduleTracker, due int64, ok bool) {
	next = p.Tracker
	intervalOver := r.Interval > 0 && p.EndedAt-next.Since >= int64(r.Interval)
	if next.Used == 0 || intervalOver {
		next.Since, next.Used = p.EndedAt, 0
	}
	if p.EndedAt-p.PlacedAt >= int64(max(r.MaxDelay, r.Delay)) {
		next.Streak = 0
	}
	if r.Attempts >= 0 && int64(next.Used) >= int64(r.Attempts) {
		return RescheduleTracker{}, 0, false
	}
	delay := rescheduleDelay(r, next.Streak)
	next.Used = min(next.Used, math.MaxUint32-1) + 1
	next.Streak = min(next.Streak, math.MaxUint32-1) + 1
	return next, p.EndedAt + int64(delay), true
}

// rescheduleDelay returns the backoff after n consecutive replacements.
func rescheduleDelay(r api.Reschedule, n uint32) time.Duration {
	ceiling := max(r.Delay, r.MaxDelay)
	before, d := time.Duration(0), r.Delay
	for ; n > 0 && 0 < d && d < ceiling; n-- {
		switch r.DelayFunction {
		case api.DelayExponential:
			d *= 2
		case api.DelayFibonacci:
			before, d = d, d+before
		default:
			return d
		}
	}
	return min(d, ceiling)
}
