package instance

import (
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/lib/backoff"
	"cube/internal/model"
)

// restartTracker counts an allocation's restarts to enforce its restart policy.
type restartTracker struct {
	Since time.Time // start of the current interval
	Used  int       // restarts in the current interval
	// Streak counts the restarts since the instance last ran for a full interval. It is used as the backoff exponent.
	Streak int
}

// restartRequest is a request to restart an instance that exited, failed to start or needs to be replaced.
type restartRequest struct {
	reason      api.Reason
	uptime      time.Duration // how long the instance ran
	useMaxDelay bool          // Permanent errors use the maximum delay because a quick retry wouldn't help.
}

// scheduleRestart schedules the next instance. If the restart policy allows no more restarts, it returns the final
// failure reason and false.
func (a *State) scheduleRestart(p *Policy, r restartRequest, now time.Time) (why api.Reason, ok bool) {
	// Fall back to the default restart policy if the job specification could not be decoded.
	restart := api.DefaultRestart()
	if p != nil {
		restart = p.Restart
		if p.RunsOnce {
			return r.reason, false
		}
	}
	// Shorten the backoff only if the attempts are unlimited. Limited ones would just run out sooner.
	unlimited := restart.Attempts < 0
	if a.StartFault != "" && unlimited {
		restart.MaxDelay = min(restart.MaxDelay, faultDelay)
	}
	var delay time.Duration
	a.Tracker, delay, ok = nextRestart(restart, a.Tracker, now, r.uptime, r.useMaxDelay)
	if !ok {
		limit := reason.RestartLimit.New(restart.Attempts, rounded(restart.Interval))
		return reason.Join(r.reason, limit), false
	}
	a.retire()
	a.Stage, a.Due = StagePending, now.Add(delay)
	a.setStatus(func(s *model.AllocationStatus) {
		s.Restarts++
		s.Phase = api.PhasePending
		s.Message = reason.Join(r.reason, reason.Restart.New(s.Restarts, rounded(delay)))
	})
	return r.reason, true
}

// restartOrFail restarts a terminated instance, or fails the allocation if the restart policy allows no more restarts.
func (a *State) restartOrFail(p *Policy, r restartRequest, now time.Time) {
	if reason, ok := a.scheduleRestart(p, r, now); !ok {
		a.finish(api.PhaseFailed, reason)
	}
}

// loginRetry is how often a node that is denied an image tries again. Somebody may be logging in and watching.
const loginRetry = 20 * time.Second

// awaitLogin schedules another start after the node was denied an image. That is not the task's fault, so its restart
// policy doesn't apply. Meanwhile, the scheduler may move the instance.
func (a *State) awaitLogin(p *Policy, why, advice api.Reason, now time.Time) {
	if p != nil && p.RunsOnce {
		// A user is waiting for the result. A release step only waits once, so that the scheduler can move it.
		mayMove := p.IsRelease && a.Status.Restarts == 0
		if !mayMove {
			a.finish(api.PhaseFailed, reason.Join(why, advice))
			return
		}
	}
	a.retire()
	a.Stage = StagePending
	a.Due = now.Add(loginRetry)
	a.setStatus(func(s *model.AllocationStatus) {
		s.Restarts++
		s.Phase = api.PhasePending
		s.Message = reason.Join(why, advice)
	})
}

// replace stops the running instance and schedules a replacement to start after it exits. If the restart policy does
// not allow a restart, the allocation fails.
func (a *State) replace(p *Policy, reason api.Reason, now time.Time) {
	uptime := now.Sub(time.UnixMilli(a.Status.StartedAt))
	reason, ok := a.scheduleRestart(p, restartRequest{reason: reason, uptime: uptime}, now)
	if !ok {
		a.stopFailed(reason)
		return
	}
	a.Replacing = true
}

// nextRestart applies a restart policy, given the uptime of the last instance. It returns the updated tracker and the
// delay before the next start. ok is false if the policy doesn't allow another restart.
func nextRestart(
	p api.Restart, t restartTracker, now time.Time, uptime time.Duration, useMaxDelay bool,
) (next restartTracker, delay time.Duration, ok bool) {
	if p.Interval <= 0 {
		p.Interval = api.DefaultRestart().Interval
	}
	if uptime >= p.Interval {
		t = restartTracker{}
	}
	outsideInterval := now.Before(t.Since) || now.Sub(t.Since) >= p.Interval
	if t.Since.IsZero() || outsideInterval {
		t.Since, t.Used = now, 0
	}
	longest := max(p.Delay, p.MaxDelay)
	delay = backoff.Delay(p.Delay, longest, t.Streak)
	if useMaxDelay {
		delay = longest
	}
	limited := p.Attempts >= 0
	if limited && t.Used >= p.Attempts {
		if p.Mode == api.RestartFail {
			return t, 0, false
		}
		interval := t.Since.Add(p.Interval) // No attempts are left in this interval, so wait for the next one.
		delay = max(delay, interval.Sub(now))
		t.Since, t.Used = interval, 0
	}
	t.Used++
	t.Streak++
	return t, delay, true
}
