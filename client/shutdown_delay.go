package client

import (
	"time"

	"cube/api"
)

// stopAfter makes the allocation stop after its shutdown delay. During the delay, the instance keeps running without a
// health status, so that load balancers stop sending requests to it. The delay is skipped if the instance is unhealthy
// or not running, because it does not get any requests in that case.
func (a *allocation) stopAfter(delay time.Duration, reason api.Reason, now time.Time) {
	runs := a.Stage == stageRunning || a.Stage == stageUnknown && a.Status.Phase == api.PhaseRunning
	if a.StopReason == "" && runs && delay > 0 && a.Status.Health != api.HealthUnhealthy {
		a.StopAt = now.Add(delay)
		a.setStatus(func(s *api.AllocationStatus) {
			s.Health = api.HealthUnknown
			s.Message = api.NewReason(api.ReasonShutdownDelay, formatDuration(delay))
		})
	}
	a.requestStop(reason)
}

// stopNow makes the allocation stop without a shutdown delay. It also ends a delay that is in progress.
func (a *allocation) stopNow(reason api.Reason) {
	if a.Stage == stageStopping && a.Due.Equal(a.StopAt) {
		a.Due = time.Time{}
	}
	a.StopAt = time.Time{}
	a.requestStop(reason)
}
