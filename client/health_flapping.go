package client

import (
	"time"

	"cube/internal/lib/backoff"
)

// These constants dampen flapping. Each time an instance becomes unhealthy again, its checks must pass for longer
// before it is considered healthy. This delay grows from flapDelay to flapMaxDelay, which limits a flapping check
// to two status updates per minute. The delay is reset if no failure occurs during the flapReset period.
const (
	flapDelay    = 5 * time.Second
	flapMaxDelay = time.Minute
	flapReset    = 10 * time.Minute
)

// recoveryDelay returns how long all checks must pass before the instance is healthy again.
func (t *healthTracker) recoveryDelay() time.Duration {
	if t.flaps < 2 {
		return 0
	}
	return backoff.Delay(flapDelay, flapMaxDelay, t.flaps-2)
}

// recordUnhealthy records that the instance became unhealthy.
func (a *allocation) recordUnhealthy(now time.Time) {
	if a.health == nil {
		return // flapping is only tracked for instances with checks
	}
	t := *a.health
	if now.Sub(t.lastUnhealthy) > flapReset {
		t.flaps = 0
	}
	t.lastUnhealthy = now
	t.flaps++
	a.health = &t
}
