package client

import (
	"slices"
	"time"

	"cube/api"
)

const (
	// startInterval caps the probe interval for a new instance until the check first passes or its start period ends.
	// This lets new instances become healthy quickly.
	startInterval = time.Second
	// startSpread is the window over which initial probes are staggered.
	startSpread = 500 * time.Millisecond
)

// dueChecks returns the checks that are due and marks them as in flight. It also returns the time at which it should be
// called again, or zero if nothing can become due until the next event.
func (a *allocation) dueChecks(p *policy, now time.Time) (due []int, wake time.Time) {
	if a.Stage != stageRunning || p == nil {
		a.health = nil
		return nil, time.Time{}
	}
	a.trackHealth(p, now)
	if a.health == nil {
		if a.Status.Health != api.HealthHealthy {
			return nil, a.healthyAt(p)
		}
		return nil, a.reloadEnd(p)
	}
	t := *a.health
	t.checks = slices.Clone(t.checks)
	for i := range t.checks {
		c := &t.checks[i]
		at := c.due
		if end := a.reloadEnd(p); c.began.Before(end) { // Probe early so that the update isn't delayed.
			at = api.Earliest(at, end)
		}
		switch {
		case c.inFlight:
		case now.Before(at):
			wake = api.Earliest(wake, at)
		default:
			c.inFlight = true
			due = append(due, i)
		}
	}
	if len(due) > 0 {
		a.health = &t
	}
	return due, wake
}

// probeJitter returns a delay between 0 and the given limit, used to stagger the initial probes when many instances
// start at once. The delay depends only on the arguments, which keeps the state machine deterministic.
func probeJitter(id api.ID, check int, limit time.Duration) time.Duration {
	// Fibonacci hashing gives consecutive IDs very different delays.
	x := (uint64(id)<<4 + uint64(check) + 1) * 0x9e3779b97f4a7c15
	return time.Duration(float64(x>>11) / (1 << 53) * float64(limit))
}

// nextProbe returns the time at which the check should run next. If the instance needs only one more passing result to
// become healthy, the probe may be scheduled before the check's interval has elapsed.
func (a *allocation) nextProbe(
	p *policy, check *api.Check, c *checkState, start time.Time, starting bool, now time.Time,
) time.Time {
	soon := start.Add(min(check.Interval, startInterval))
	due := start.Add(check.Interval)
	if c.health == api.HealthUnknown && starting {
		due = soon
	}
	if due.Before(now) {
		due = now
	}
	if at := a.healthyAt(p); a.Status.Health != api.HealthHealthy && at.After(now) {
		if at.Before(soon) {
			at = soon
		}
		due = api.Earliest(due, at)
	}
	return due
}
