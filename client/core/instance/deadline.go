package instance

import (
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// Deadline returns when the allocation needs a Tick to enforce a time limit, or zero if it has none.
func (a *State) Deadline(p *Policy) time.Time {
	return api.Earliest(a.maxRunDeadline(p), api.Earliest(a.DisconnectDeadline(p), a.killExpiry()))
}

// checkDeadlines stops the allocation if any of its deadlines have passed.
func (a *State) checkDeadlines(p *Policy, now time.Time) {
	passed := func(deadline time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }
	if passed(a.killExpiry()) {
		a.forgetKills()
	}
	if passed(a.DisconnectDeadline(p)) {
		a.stopDisconnected(p, now)
	}
	if passed(a.maxRunDeadline(p)) {
		a.stopOverdue(p, now)
	}
}

// maxRunDeadline returns when the instance's max_run_duration (or a hook's timeout) expires, or zero if there is no
// limit.
func (a *State) maxRunDeadline(p *Policy) time.Time {
	running := a.Stage == StageRunning && a.Status.StartedAt != 0
	limited := p != nil && p.MaxRun > 0
	if !running || !limited {
		return time.Time{}
	}
	return time.UnixMilli(a.Status.StartedAt).Add(p.MaxRun)
}

// stopOverdue stops an instance that has exceeded its maximum run time. The next run is likely to time out as well, so
// the instance is restarted only if the task has a restart policy of its own that limits the number of attempts.
func (a *State) stopOverdue(p *Policy, now time.Time) {
	why := reason.MaxRun.New(rounded(p.MaxRun))
	if p.isOneOff() {
		why = reason.HookTimeout.New(rounded(p.MaxRun))
	}
	a.setStatus(func(s *model.AllocationStatus) { s.Failure = model.FailureTimeout })
	hasOwnAttemptLimit := p.Restart.Mode == api.RestartFail && p.Restart != api.DefaultBatchRestart()
	if p.RunsOnce || !hasOwnAttemptLimit {
		a.stopFailed(why)
		return
	}
	a.replace(p, why, now)
}

// DisconnectDeadline returns when the allocation has to stop if the node stays disconnected. It returns zero if the
// allocation may keep running.
func (a *State) DisconnectDeadline(p *Policy) time.Time {
	stopsIfDisconnected := p != nil && p.StopDisconnected > 0
	if !stopsIfDisconnected || a.Disconnected.IsZero() {
		return time.Time{}
	}
	switch a.Stage {
	case StagePending, StageStarting, StageRunning:
		return a.Disconnected.Add(p.StopDisconnected)
	}
	return time.Time{}
}

// stopDisconnected fails an allocation whose node has been disconnected for too long.
func (a *State) stopDisconnected(p *Policy, now time.Time) {
	elapsed := now.Sub(a.Disconnected).Round(time.Second)
	why := reason.Disconnected.New(rounded(elapsed), rounded(p.StopDisconnected))
	a.setStatus(func(s *model.AllocationStatus) { s.Failure = model.FailureDisconnect })
	if a.Stage == StagePending && !a.waitsForOld() {
		a.finish(api.PhaseFailed, why)
		return
	}
	a.stopFailed(why)
}
