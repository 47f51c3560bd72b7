package instance

import (
	"cmp"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/lib/backoff"
	"cube/internal/model"
)

// requestStop begins stopping the allocation. If a shutdown delay is in progress, the instance keeps running until
// StopAt.
func (a *State) requestStop(reason api.Reason) {
	if a.Stage == StageTerminal || a.Stage == StageStopping || a.Stage == StageCleanup {
		a.StopReason = cmp.Or(a.StopReason, reason)
		return
	}
	a.StopReason = reason
	a.Failures = 0
	a.Due = time.Time{}
	switch a.Stage {
	case StageUnknown: // the instance is stopped once the driver has listed it
	case StageStarting, StageRunning:
		// The runner cancels any in-flight start call. The result of that call determines whether there is an instance
		// to stop.
		a.Stage, a.Due = StageStopping, a.StopAt
	default:
		if a.waitsForOld() {
			a.Stage = StageStopping
			return
		}
		a.finish(api.PhaseComplete, reason)
	}
}

// stopFailed stops the current instance and then marks the allocation as failed with the given reason. The failure type
// is taken from the current status.
func (a *State) stopFailed(reason api.Reason) {
	a.Stage = StageStopping
	a.Failures = 0
	a.Due = time.Time{}
	a.Outcome = &outcome{Phase: api.PhaseFailed, Failure: a.Status.Failure, Message: reason}
	a.setStatus(func(s *model.AllocationStatus) { s.Health, s.Message = api.HealthUnhealthy, reason })
}

// interrupt stops a running instance that must not run twice. It fails, because it has not finished its work.
func (a *State) interrupt(why api.Reason) {
	a.setStatus(func(s *model.AllocationStatus) { s.Failure = model.FailureExit })
	a.stopFailed(why)
}

// stopOnNode handles a stop that the node has decided. The servers would take a scheduled run that is merely stopped
// for one that has completed.
func (a *State) stopOnNode(why api.Reason, p *Policy) {
	if p != nil && p.ScheduledRun && a.Stage == StageRunning {
		a.interrupt(why)
		return
	}
	a.stopNow(why)
}

// These constants control the backoff after a failed attempt to stop or remove an instance. Retrying more often would
// not help if the engine is unresponsive.
const (
	stopRetryDelay    = time.Second
	stopMaxRetryDelay = time.Minute
)

func (a *State) stopped(err error, now time.Time) {
	if err == nil {
		if a.Status.FinishedAt < a.Status.StartedAt || a.Status.FinishedAt == 0 {
			a.setStatus(func(s *model.AllocationStatus) { s.FinishedAt = now.UnixMilli() })
		}
		a.finishStop()
		return
	}
	delay := backoff.Delay(stopRetryDelay, stopMaxRetryDelay, a.Failures)
	a.Failures++
	a.Due = now.Add(delay)
	a.setStatus(func(s *model.AllocationStatus) {
		s.Message = reason.StopFailed.New(err, delay)
	})
}

func (a *State) removed(e Removed, now time.Time) {
	if e.Err != nil {
		a.RemoveAt = now.Add(backoff.Delay(stopRetryDelay, stopMaxRetryDelay, a.Failures))
		a.Failures++
		return
	}
	var left []driver.Handle
	for _, h := range a.Old {
		if h != e.Handle {
			left = append(left, h)
		}
	}
	a.Old = left
	a.Failures = 0
	a.RemoveAt = time.Time{}
	if !a.Replacing || len(left) > 0 {
		return
	}
	a.Replacing = false
	if a.Stage == StageStopping && !a.HasInstance() {
		a.finishStop()
	}
}

// abandon fails the allocation without waiting for its instance or its hooks. Use it if no driver can reach them.
func (a *State) abandon(reason api.Reason) {
	a.Hooks, a.HasHooks = nil, false
	a.finish(api.PhaseFailed, reason)
}

// finishStop finalizes the allocation once its instance has stopped.
func (a *State) finishStop() {
	o := a.Outcome
	if o == nil {
		a.finish(api.PhaseComplete, a.StopReason)
		return
	}
	a.setStatus(func(s *model.AllocationStatus) { s.Failure = o.Failure })
	a.finish(o.Phase, o.Message)
}

// finish finalizes an allocation that has no running instance. The allocation becomes terminal as soon as its hooks, if
// any, have finished.
func (a *State) finish(phase api.Phase, message api.Reason) {
	a.retire()
	a.Exit = nil
	a.Outcome = nil
	a.Replacing = false
	a.StopAt = time.Time{}
	if a.HasHooks || len(a.Hooks) > 0 {
		a.Stage, a.Outcome = StageCleanup, &outcome{Phase: phase, Message: message}
		a.setStatus(func(s *model.AllocationStatus) { s.Health, s.Message = api.HealthUnknown, message })
		return
	}
	a.Stage = StageTerminal
	a.setStatus(func(s *model.AllocationStatus) { s.Phase, s.Message = phase, message })
}

// stopAfter stops the allocation after its shutdown delay. During the delay, the instance keeps running but is no
// longer reported as healthy, so load balancers stop routing to it. The delay is skipped for instances that are
// unhealthy or not running, since they receive no traffic anyway.
func (a *State) stopAfter(delay time.Duration, why api.Reason, now time.Time) {
	if a.mayDelayStop() && delay > 0 && a.Status.Health != api.HealthUnhealthy {
		a.StopAt = now.Add(delay)
		a.setStatus(func(s *model.AllocationStatus) {
			s.Health = api.HealthUnknown
			s.Message = reason.ShutdownDelay.New(rounded(delay))
		})
	}
	a.requestStop(why)
}

// mayDelayStop reports whether the instance is running and has not been told to stop before.
func (a *State) mayDelayStop() bool {
	ranBeforeAgentRestart := a.Stage == StageUnknown && a.Status.Phase == api.PhaseRunning
	runs := a.Stage == StageRunning || ranBeforeAgentRestart
	return runs && a.StopReason == ""
}

// stopNow stops the allocation immediately, cutting short any shutdown delay or connection drain in progress.
func (a *State) stopNow(reason api.Reason) {
	if a.Stage == StageStopping && a.Due.Equal(a.StopAt) {
		a.Due = time.Time{}
	}
	a.StopAt = time.Time{}
	a.requestStop(reason)
}

const (
	// rotationDelay is the maximum time it takes other nodes to learn that an instance is stopping. It is twice the
	// maximum delay for routing updates on a busy server.
	rotationDelay = 2 * time.Second
	// countInterval is how often a stopping instance's connections are counted. Each change in the count causes a Raft
	// write.
	countInterval = time.Second
)

// Counted reports how many connections a stopping instance has left.
type Counted struct {
	Open int
	Err  error
}

// stopGracefully stops the allocation once its shutdown delay has elapsed and its connections have drained. The servers
// have already taken it out of rotation. The wait ends at StopAt, or earlier if no connections remain.
func (a *State) stopGracefully(p *Policy, why api.Reason, now time.Time) {
	delay := p.shutdownDelay()
	if a.Status.Health == api.HealthUnhealthy {
		delay = 0
	}
	drainOutlastsDelay := p != nil && p.Drain > delay
	mayHaveConnections := a.WasHealthy && a.mayDelayStop()
	if !drainOutlastsDelay || !mayHaveConnections {
		a.stopAfter(delay, why, now)
		return
	}
	message := reason.LeavingRotation.New()
	if delay > 0 {
		message = reason.ShutdownDelay.New(rounded(delay))
	}
	a.StopAt = now.Add(p.Drain)
	a.CountAt = now.Add(max(delay, rotationDelay))
	a.setStatus(func(s *model.AllocationStatus) { s.Health, s.Message = api.HealthUnknown, message })
	a.requestStop(why)
}

// Draining reports whether the instance is waiting for its connections to close.
func (a *State) Draining(now time.Time) bool {
	if a.Stage != StageStopping || a.CountAt.IsZero() {
		return false
	}
	return a.Due.Equal(a.StopAt) && now.Before(a.StopAt)
}

// counted handles the result of a connection count. If the connections can't be counted, the instance waits until its
// deadline.
func (a *State) counted(e Counted, now time.Time) {
	a.Counting = false
	a.CountAt = now.Add(countInterval)
	if !a.Draining(now) || e.Err != nil {
		return
	}
	if e.Open == 0 {
		a.setStatus(func(s *model.AllocationStatus) { s.Message = reason.LeavingRotation.New() })
		a.stopNow(a.StopReason)
		return
	}
	a.setStatus(func(s *model.AllocationStatus) { s.Message = reason.ConnectionsLeft.New(e.Open) })
}
