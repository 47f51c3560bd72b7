package client

import (
	"cmp"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/backoff"
)

// requestStop begins stopping the allocation. If a shutdown delay is in progress, the instance keeps running until
// StopAt.
func (a *allocation) requestStop(reason api.Reason) {
	if a.Stage == stageTerminal || a.Stage == stageStopping || a.Stage == stageCleanup {
		a.StopReason = cmp.Or(a.StopReason, reason)
		return
	}
	a.StopReason = reason
	a.Failures = 0
	a.Due = time.Time{}
	switch a.Stage {
	case stageUnknown: // the instance is stopped once the driver has listed it
	case stageStarting, stageRunning:
		// The runner cancels any in-flight start call. The result of that call determines whether there is an instance
		// to stop.
		a.Stage, a.Due = stageStopping, a.StopAt
	default:
		if a.waitsForOld() {
			a.Stage = stageStopping
			return
		}
		a.finish(api.PhaseComplete, reason)
	}
}

// stopFailed stops the current instance and then marks the allocation as failed with the given reason. The failure type
// is taken from the current status.
func (a *allocation) stopFailed(reason api.Reason) {
	a.Stage = stageStopping
	a.Failures = 0
	a.Due = time.Time{}
	a.Outcome = &outcome{Phase: api.PhaseFailed, Failure: a.Status.Failure, Message: reason}
	a.setStatus(func(s *api.AllocationStatus) { s.Health, s.Message = api.HealthUnhealthy, reason })
}

// These constants control the backoff after a failed attempt to stop or remove an instance. Retrying more often would
// not help if the engine is unresponsive.
const (
	stopRetryDelay    = time.Second
	stopMaxRetryDelay = time.Minute
)

func (a *allocation) stopped(err error, now time.Time) {
	if err == nil {
		if a.Status.FinishedAt < a.Status.StartedAt || a.Status.FinishedAt == 0 {
			a.setStatus(func(s *api.AllocationStatus) { s.FinishedAt = now.UnixMilli() })
		}
		a.finishStop()
		return
	}
	delay := backoff.Delay(stopRetryDelay, stopMaxRetryDelay, a.Failures)
	a.Failures++
	a.Due = now.Add(delay)
	a.setStatus(func(s *api.AllocationStatus) {
		s.Message = api.NewReason(api.ReasonStopFailed, err, delay)
	})
}

func (a *allocation) removed(e evRemoved, now time.Time) {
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
	if a.Stage == stageStopping && !a.hasInstance() {
		a.finishStop()
	}
}

// finishStop finalizes the allocation once its instance has stopped.
func (a *allocation) finishStop() {
	o := a.Outcome
	if o == nil {
		a.finish(api.PhaseComplete, a.StopReason)
		return
	}
	a.setStatus(func(s *api.AllocationStatus) { s.Failure = o.Failure })
	a.finish(o.Phase, o.Message)
}

// finish finalizes an allocation that has no running instance. The allocation becomes terminal as soon as its hooks, if
// any, have finished.
func (a *allocation) finish(phase api.Phase, message api.Reason) {
	a.retire()
	a.Exit = nil
	a.Outcome = nil
	a.Replacing = false
	a.OrphanDeadline, a.StopAt = time.Time{}, time.Time{}
	if a.HasHooks || len(a.Hooks) > 0 {
		a.Stage, a.Outcome = stageCleanup, &outcome{Phase: phase, Message: message}
		a.setStatus(func(s *api.AllocationStatus) { s.Health, s.Message = api.HealthUnknown, message })
		return
	}
	a.Stage = stageTerminal
	a.setStatus(func(s *api.AllocationStatus) { s.Phase, s.Message = phase, message })
}

// killSettings returns the task's kill signal and kill timeout. An empty signal selects the driver's default.
func (r *runner) killSettings(a *allocation) (signal string, timeout time.Duration) {
	if t := r.spec(a).task(a.Task); t != nil {
		return t.KillSignal, t.KillTimeout
	}
	return "", api.DefaultKillTimeout
}
