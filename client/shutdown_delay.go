package client

import (
	"time"

	"cube/api"
)

// stopAfter stops the allocation after its shutdown delay. During the delay, the instance keeps running but is no
// longer reported as healthy, so load balancers stop routing to it. The delay is skipped for instances that are
// unhealthy or not running, since they receive no traffic anyway.
func (a *allocation) stopAfter(delay time.Duration, reason api.Reason, now time.Time) {
	if a.mayDelayStop() && delay > 0 && a.Status.Health != api.HealthUnhealthy {
		a.StopAt = now.Add(delay)
		a.setStatus(func(s *api.AllocationStatus) {
			s.Health = api.HealthUnknown
			s.Message = api.NewReason(api.ReasonShutdownDelay, formatDuration(delay))
		})
	}
	a.requestStop(reason)
}

// mayDelayStop reports whether the instance is running and has not been told to stop before.
func (a *allocation) mayDelayStop() bool {
	runs := a.Stage == stageRunning || a.Stage == stageUnknown && a.Status.Phase == api.PhaseRunning
	return runs && a.StopReason == ""
}

// stopNow stops the allocation immediately, cutting short any shutdown delay or connection drain in progress.
func (a *allocation) stopNow(reason api.Reason) {
	if a.Stage == stageStopping && a.Due.Equal(a.StopAt) {
		a.Due = time.Time{}
	}
	a.StopAt = time.Time{}
	a.requestStop(reason)
}
