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
	// DeniedNodes has the node of each of the slot's instances that was denied an image, most recent first. It only
	// goes back to the latest instance that has started, had another version, or was replaced on request.
	DeniedNodes []string
}

// MaxDenials is how often a slot may be denied an image before its instance stays where it is. Otherwise, a mistyped
// name would visit every node.
const MaxDenials = 16

// NextReschedule returns the RescheduleTracker for a failed instance's replacement and the earliest time it can be
// placed, in Unix nanoseconds. ok is false if no attempts remain.
func NextReschedule(policy api.Reschedule, history RescheduleHistory) (next RescheduleTracker, due int64, ok bool) {
	next = history.Tracker
	intervalOver := policy.Interval > 0 && history.EndedAt-next.Since >= int64(policy.Interval)
	if next.Used == 0 || intervalOver {
		next.Since, next.Used = history.EndedAt, 0
	}
	ranLongEnough := history.EndedAt-history.PlacedAt >= int64(max(policy.MaxDelay, policy.Delay))
	if ranLongEnough {
		next.Streak = 0
	}
	limited := policy.Attempts >= 0
	if limited && int64(next.Used) >= int64(policy.Attempts) {
		return RescheduleTracker{}, 0, false
	}
	delay := rescheduleDelay(policy, next.Streak)
	if next.Used < math.MaxUint32 {
		next.Used++
	}
	if next.Streak < math.MaxUint32 {
		next.Streak++
	}
	return next, history.EndedAt + int64(delay), true
}

// rescheduleDelay returns the backoff after n consecutive replacements.
func rescheduleDelay(policy api.Reschedule, n uint32) time.Duration {
	ceiling := max(policy.Delay, policy.MaxDelay)
	before, d := time.Duration(0), policy.Delay
	for range n {
		if d <= 0 || d >= ceiling {
			break
		}
		switch policy.DelayFunction {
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
