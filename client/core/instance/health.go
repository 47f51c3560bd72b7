package instance

import (
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/lib/backoff"
	"cube/internal/model"
)

// healthTracker tracks the health of an allocation's current instance. It is only used for tasks that have checks and
// is not persisted. When the agent restarts, the checks are initialized from Status.Health so that the instance keeps
// its health status.
type healthTracker struct {
	version       uint64 // job version that defines the checks
	restarts      uint32 // restart count of the instance being checked
	checks        []checkState
	passingSince  time.Time // when all checks started passing; zero if any check isn't passing
	lastUnhealthy time.Time // when the instance last became unhealthy
	flaps         int       // number of recent transitions to unhealthy; see flapReset
	reported      time.Time // when check output was last copied to the status
}

// outputInterval throttles status updates in which only a check's output has changed, because each update is a Raft
// write.
const outputInterval = 10 * time.Second

// healthyAt returns the time at which the instance will become healthy, assuming no failures. If the task has checks,
// one of them must also pass at or after that time. healthyAt returns the zero time while waiting for a check or
// sidecar to succeed.
func (a *State) healthyAt(p *Policy) time.Time {
	since, ok := a.sidecarsRunningSince(p)
	if !ok {
		return time.Time{}
	}
	if main := time.UnixMilli(a.Status.StartedAt); main.After(since) {
		since = main
	}
	at := since.Add(p.MinHealthy)
	if len(p.Checks) == 0 {
		return at
	}
	if a.health == nil || a.health.passingSince.IsZero() {
		return time.Time{}
	}
	if recovered := a.health.passingSince.Add(a.health.recoveryDelay()); recovered.After(at) {
		return recovered
	}
	return at
}

// sidecarsRunningSince returns the most recent sidecar start time in the current run. ok is false if any sidecar is not
// running. In batch jobs, completed sidecars count as running.
func (a *State) sidecarsRunningSince(p *Policy) (since time.Time, ok bool) {
	for i := range p.Hooks {
		if p.Hooks[i].Kind != api.KindSidecar {
			continue
		}
		h := a.Hook(p.Hooks[i].Name, a.Status.Restarts)
		if h == nil {
			return time.Time{}, false
		}
		if h.Stage != StageRunning && !h.completed() {
			return time.Time{}, false
		}
		if at := time.UnixMilli(h.Status.StartedAt); at.After(since) {
			since = at
		}
	}
	return since, true
}

// updateHealth recomputes the instance's health status. An instance with checks only becomes healthy on a passing
// probe, never on a timer alone, because it may have exited since the last probe.
func (a *State) updateHealth(event Event, p *Policy, now time.Time) {
	if a.Stage != StageRunning || p == nil {
		return
	}
	unhealthy, failure := a.findFailure(p)
	if unhealthy {
		if a.Status.Health != api.HealthUnhealthy {
			a.recordUnhealthy(now)
			a.setHealth(p, api.HealthUnhealthy, failure)
		} else if model.ListensElsewhere(failure) != model.ListensElsewhere(a.Status.Message) {
			a.reportCheckOutput(failure, now) // A slow program has opened its port in the meantime.
		}
		return
	}
	_, probed := event.(Probed)
	at := a.healthyAt(p)
	waitedLongEnough := !at.IsZero() && !now.Before(at)
	confirmed := probed || len(p.Checks) == 0
	if a.Status.Health != api.HealthHealthy && waitedLongEnough && confirmed {
		a.setHealth(p, api.HealthHealthy, "")
		return
	}
	if a.routing(p, a.Status.Health) != a.Status.Routing {
		a.setHealth(p, a.Status.Health, a.Status.Message)
	}
	failsWhileUnknown := a.Status.Health == api.HealthUnknown && failure != ""
	if failsWhileUnknown && !a.isOrdinaryStart(p, failure, now) {
		a.reportCheckOutput(failure, now)
	}
}

// reportCheckOutput copies a check's failure to the status, at most once per outputInterval.
func (a *State) reportCheckOutput(failure api.Reason, now time.Time) {
	if a.health == nil || failure == a.Status.Message {
		return
	}
	if now.Sub(a.health.reported) >= outputInterval {
		t := *a.health
		t.reported = now
		a.health = &t
		a.setStatus(func(s *model.AllocationStatus) { s.Message = failure })
	}
}

// findFailure reports whether the instance has a critical failure, meaning a crashed sidecar or an unhealthy check, and
// returns the reason. If there is no critical failure, it returns the output of the first check that has not passed
// yet.
func (a *State) findFailure(p *Policy) (critical bool, failure api.Reason) {
	if failure := a.sidecarFailure(); failure != "" {
		return true, failure
	}
	if !a.tracksChecksOf(p) {
		return false, ""
	}
	for i, c := range a.health.checks {
		if p.Checks[i].RoutingOnly {
			continue
		}
		failed := c.health == api.HealthUnhealthy
		hasFailure := c.health != api.HealthHealthy && c.output != ""
		firstCritical := failed && !critical
		if hasFailure && (failure == "" || firstCritical) {
			failure = reason.Check.New(p.Checks[i].Name, c.output)
		}
		critical = critical || failed
	}
	return critical, failure
}

// sidecarFailure returns the failure reason of a sidecar that has crashed and not yet restarted, or "" if there is
// none.
func (a *State) sidecarFailure() api.Reason {
	for i := range a.Hooks {
		h := &a.Hooks[i]
		if h.Kind != api.KindSidecar || !a.currentHook(h) {
			continue
		}
		down := h.Stage != StageRunning && h.Status.Phase != api.PhaseComplete
		if down && h.Status.Restarts > 0 {
			return h.HookReason(h.Status.Message)
		}
	}
	return ""
}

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
func (a *State) recordUnhealthy(now time.Time) {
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

// routing returns how traffic to a running instance should differ from what its health implies.
func (a *State) routing(p *Policy, health api.HealthStatus) model.RoutingState {
	if len(p.Checks) == 0 {
		return model.RoutingByHealth
	}
	if !a.tracksChecksOf(p) || a.health.version != a.Version {
		return a.Status.Routing // the checks are about to start, with this state
	}
	_, passing := a.sidecarsRunningSince(p)
	for i, c := range a.health.checks {
		withholdsTraffic := p.Checks[i].RoutingOnly && c.health != api.HealthHealthy
		if withholdsTraffic && health != api.HealthUnknown {
			return model.RoutingStandby
		}
		if c.health != api.HealthHealthy || c.output != "" {
			passing = false
		}
	}
	if passing && health == api.HealthUnknown && p.RoutesEarly {
		return model.RoutingEarly
	}
	return model.RoutingByHealth
}

// setHealth changes the health and the routing in one update, so that a standby is never reported as just healthy.
func (a *State) setHealth(p *Policy, health api.HealthStatus, message api.Reason) {
	routing := a.routing(p, health)
	a.setStatus(func(s *model.AllocationStatus) { s.Health, s.Routing, s.Message = health, routing, message })
}
