package instance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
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

// Probed is the result of one probe.
type Probed struct {
	Key     driver.Key
	Version uint64 // job version that defines the check
	Check   int    // index of the check in the task
	Began   time.Time
	Failure string // "" if the check passed
}

// tracks reports whether the tracker belongs to the current instance and job version of a.
func (t *healthTracker) tracks(a *State) bool {
	return t.version == a.Version && t.restarts == a.Status.Restarts
}

// trackHealth keeps the health tracker in sync with the current instance and its checks. After an update, new checks
// inherit the instance's current health status.
func (a *State) trackHealth(p *Policy, now time.Time) {
	if len(p.Checks) == 0 {
		a.health = nil
		return
	}
	if a.health != nil && a.health.tracks(a) {
		return
	}
	t := &healthTracker{version: a.Version, restarts: a.Status.Restarts, checks: make([]checkState, len(p.Checks))}
	// An instance that is routed early has passed all its checks. It must keep its traffic when the agent restarts.
	passedBefore := a.health == nil && a.Status.Routing == model.RoutingEarly
	inRotation := a.Status.Health == api.HealthHealthy && a.Status.Routing != model.RoutingStandby
	for i := range t.checks {
		spread := p.Checks[i].Interval
		if a.Status.Health == api.HealthUnknown {
			spread = startSpread
		}
		t.checks[i] = checkState{health: a.Status.Health, due: now.Add(probeJitter(a.ID, i, spread))}
		if p.Checks[i].Type == api.CheckImage {
			t.checks[i].due = a.inspectionTime(p)
		}
		t.checks[i].routingOnly = p.Checks[i].RoutingOnly
		if p.Checks[i].RoutingOnly && !inRotation {
			t.checks[i].health = api.HealthUnknown
		}
		if passedBefore {
			t.checks[i].health = api.HealthHealthy
		}
	}
	if a.Status.Health == api.HealthHealthy {
		t.passingSince = now
	}
	a.health = t
}

// probed records a probe result and schedules the next probe. It restarts the instance if the check has failed too many
// times.
func (a *State) probed(e Probed, p *Policy, now time.Time) {
	if a.Stage != StageRunning || p == nil || a.health == nil {
		return
	}
	if e.Key != a.Key() || e.Check >= len(p.Checks) {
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
	if a.Outage != OutageNone && check.Type.RunsCommand() { // The command needs the engine.
		c.inFlight = false
		c.began = now
		c.due = now.Add(check.Interval)
		return
	}
	starting := now.Before(time.UnixMilli(a.Status.StartedAt).Add(p.startPeriod(check, e.Failure)))
	early := a.inFirstInterval(check, e.Began)
	c.record(check, e.Failure, starting || early)
	// Probe more often in the first interval, unless other tasks wait for this one. A database may pass its check
	// while it still sets itself up, and those tasks would then start too early. One that has its data is only down
	// for longer.
	hadData := p.CreatedVolumes > 0 && len(a.HadVolumes) >= p.CreatedVolumes
	if early && (!p.HealthAwaited || hadData) {
		starting = true
	}
	c.began = e.Began

	failing := func(c checkState) bool { return c.health != api.HealthHealthy && !c.routingOnly }
	if slices.ContainsFunc(t.checks, failing) {
		t.passingSince = time.Time{}
	} else if t.passingSince.IsZero() {
		t.passingSince = now
	}
	c.due = a.nextProbe(p, check, c, e.Began, starting, now)
	failedTooOften := check.RestartAfter > 0 && c.failed >= check.RestartAfter
	if failedTooOften && a.Outage == OutageNone {
		a.setStatus(func(s *model.AllocationStatus) { s.Failure = model.FailureCheck })
		a.replace(p, reason.CheckRestart.New(check.Name, c.failed, c.output), now)
	}
}

// inFirstInterval reports whether an exec check ran within one interval of the instance's start. Docker doesn't probe
// that early, so a check that was written for Docker may rely on this time instead of a start period.
func (a *State) inFirstInterval(check *api.Check, began time.Time) bool {
	return check.Type == api.CheckExec && check.RestartAfter == 0 &&
		began.Before(time.UnixMilli(a.Status.StartedAt).Add(check.Interval))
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

// tracksChecksOf reports whether there is a health tracker with one entry for each of the policy's checks.
func (a *State) tracksChecksOf(p *Policy) bool {
	return a.health != nil && len(a.health.checks) == len(p.Checks)
}

// CheckStatuses returns the status of the current instance's checks, as shown to users.
func (a *State) CheckStatuses(p *Policy) []api.CheckStatus {
	if p == nil || !a.tracksChecksOf(p) {
		return nil
	}
	all := make([]api.CheckStatus, len(p.Checks))
	for i, c := range a.health.checks {
		check := &p.Checks[i]
		all[i] = api.CheckStatus{Name: check.Name, Type: check.Type, Every: check.Interval, Health: c.health,
			Message: c.output}
		if r, ok := reason.As(c.output); ok {
			all[i].Message = wording.Reason(r)
		}
	}
	return all
}

const (
	// startInterval caps the probe interval for a new instance until the check first passes or its start period ends.
	// This lets new instances become healthy quickly.
	startInterval = time.Second
	// startSpread is the window over which initial probes are staggered.
	startSpread = 500 * time.Millisecond
)

// dueChecks returns the checks that are due and marks them as in flight. It also returns the time at which it should be
// called again, or zero if nothing can become due until the next event.
func (a *State) dueChecks(p *Policy, now time.Time) (due []int, wake time.Time) {
	if a.Stage != StageRunning || p == nil {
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
		if c.inFlight {
			continue
		}
		if now.Before(at) {
			wake = api.Earliest(wake, at)
			continue
		}
		c.inFlight = true
		due = append(due, i)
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
	fraction := float64(x>>11) / (1 << 53) // The top 53 bits fit a float64 exactly, and give a value in [0, 1).
	return time.Duration(fraction * float64(limit))
}

// nextProbe returns the time at which the check should run next. If the instance needs only one more passing result to
// become healthy, the probe may be scheduled before the check's interval has elapsed.
func (a *State) nextProbe(
	p *Policy, check *api.Check, c *checkState, start time.Time, starting bool, now time.Time,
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

// elsewhereGrace replaces the start period of a default check if the program listens somewhere else. It can't be
// zero, because some programs open a management port first, or listen on loopback while they set themselves up.
const elsewhereGrace = 40 * time.Second

// isOrdinaryStart reports whether a default check only fails because the program has just started, which is not worth
// a status update.
func (a *State) isOrdinaryStart(p *Policy, failure api.Reason, now time.Time) bool {
	return p.DefaultChecks && !model.ListensElsewhere(failure) &&
		now.Before(time.UnixMilli(a.Status.StartedAt).Add(api.DefaultCheckStartPeriod))
}
