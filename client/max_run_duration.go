package client

import (
	"time"

	"cube/api"
)

// maxRunDeadline returns when the instance's max_run_duration (or a hook's timeout) expires, or zero if there is no
// limit.
func (a *allocation) maxRunDeadline(p *policy) time.Time {
	if a.Stage != stageRunning || p == nil || p.MaxRun <= 0 || a.Status.StartedAt == 0 {
		return time.Time{}
	}
	return time.UnixMilli(a.Status.StartedAt).Add(p.MaxRun)
}

// stopOverdue stops an instance that has exceeded its maximum run time. The next run is likely to time out as well, so
// the instance is restarted only if the task has a restart policy of its own that limits the number of attempts.
func (a *allocation) stopOverdue(p *policy, now time.Time) {
	reason := api.NewReason(api.ReasonMaxRun, formatDuration(p.MaxRun))
	if p.RunsOnce {
		reason = api.NewReason(api.ReasonHookTimeout, formatDuration(p.MaxRun))
	}
	a.setStatus(func(s *api.AllocationStatus) { s.Failure = api.FailureTimeout })
	if p.RunsOnce || p.Restart.Mode != api.RestartFail || p.Restart == api.DefaultBatchRestart() {
		a.stopFailed(reason)
		return
	}
	a.replace(p, reason, now)
}
