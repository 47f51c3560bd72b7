package client

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
)

// checkState tracks the results of a single health check.
type checkState struct {
	due         time.Time // when to probe next
	began       time.Time // start time of the last completed probe
	inFlight    bool      // a probe is running or queued
	passed      int       // consecutive successes
	failed      int       // consecutive failures
	health      api.HealthStatus
	routingOnly bool   // see api.Check
	output      string // why the latest probe failed; "" if it passed
}

// evProbed is the result of one probe.
type evProbed struct {
	Key     driver.Key
	Version uint64 // job version that defines the check
	Check   int    // index of the check in the task
	Began   time.Time
	Failure string // "" if the check passed
}

// trackHealth keeps the health tracker in sync with the current instance and its checks. After an update, new checks
// inherit the instance's current health status.
func (a *allocation) trackHealth(p *policy, now time.Time) {
	if len(p.Checks) == 0 {
		a.health = nil
		return
	}
	if t := a.health; t != nil && t.version == a.Version && t.restarts == a.Status.Restarts {
		return
	}
	t := &healthTracker{version: a.Version, restarts: a.Status.Restarts, checks: make([]checkState, len(p.Checks))}
	for i := range t.checks {
		spread := p.Checks[i].Interval
		if a.Status.Health == api.HealthUnknown {
			spread = startSpread
		}
		t.checks[i] = checkState{health: a.Status.Health, due: now.Add(probeJitter(a.ID, i, spread))}
		t.checks[i].routingOnly = p.Checks[i].RoutingOnly
		if p.Checks[i].RoutingOnly && (a.Status.Routing == api.RoutingStandby || a.Status.Health != api.HealthHealthy) {
			t.checks[i].health = api.HealthUnknown
		}
	}
	if a.Status.Health == api.HealthHealthy {
		t.passingSince = now
	}
	a.health = t
}

// probed records a probe result and schedules the next probe. It restarts the instance if the check has failed too many
// times.
func (a *allocation) probed(e evProbed, p *policy, now time.Time) {
	if a.Stage != stageRunning || p == nil || a.health == nil || e.Key != a.key() || e.Check >= len(p.Checks) {
		return // the result is for a previous instance
	}
	if e.Version != a.health.version || a.health.version != a.Version {
		return // the result is for a previous job version
	}
	t := *a.health
	t.checks = slices.Clone(t.checks)
	a.health = &t
	check := &p.Checks[e.Check]
	c := &t.checks[e.Check]
	starting := now.Before(time.UnixMilli(a.Status.StartedAt).Add(p.startPeriod(check, e.Failure)))
	c.record(check, e.Failure, starting)
	c.began = e.Began

	failing := func(c checkState) bool { return c.health != api.HealthHealthy && !c.routingOnly }
	if slices.ContainsFunc(t.checks, failing) {
		t.passingSince = time.Time{}
	} else if t.passingSince.IsZero() {
		t.passingSince = now
	}
	c.due = a.nextProbe(p, check, c, e.Began, starting, now)
	if check.RestartAfter > 0 && c.failed >= check.RestartAfter {
		a.setStatus(func(s *api.AllocationStatus) { s.Failure = api.FailureCheck })
		a.replace(p, api.NewReason(api.ReasonCheckRestart, check.Name, c.failed, c.output), now)
	}
}

// record updates the check's state with a probe result. During the start period, failures are ignored until the check
// first passes.
func (c *checkState) record(check *api.Check, failure string, starting bool) {
	c.inFlight, c.output = false, failure
	switch {
	case failure == "":
		c.passed++
		c.failed = 0
		if c.passed >= check.SuccessBeforePassing {
			c.health = api.HealthHealthy
		}
	case c.health == api.HealthUnknown && starting:
		c.passed = 0
	default:
		c.passed = 0
		c.failed++
		if c.failed >= check.FailuresBeforeCritical {
			c.health = api.HealthUnhealthy
		}
	}
}

// checkStatuses returns the status of the current instance's checks, as shown to users.
func (a *allocation) checkStatuses(p *policy) []api.CheckStatus {
	if a.health == nil || p == nil || len(a.health.checks) != len(p.Checks) {
		return nil
	}
	all := make([]api.CheckStatus, len(p.Checks))
	for i, c := range a.health.checks {
		check := &p.Checks[i]
		all[i] = api.CheckStatus{Name: check.Name, Type: check.Type, Every: check.Interval, Health: c.health,
			Message: c.output}
		if api.IsReason(c.output) {
			all[i].Message = wording.Reason(c.output)
		}
	}
	return all
}
