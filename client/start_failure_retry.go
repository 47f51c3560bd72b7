package client

import (
	"errors"
	"time"

	"cube/api"
	"cube/client/driver"
)

func (a *allocation) startFailed(err error, p *policy, now time.Time) {
	a.Exit = nil
	if a.Stage == stageStopping {
		a.finishStop()
		return
	}
	var start *driver.StartError
	failure, permanent := api.FailureStart, false
	if errors.As(err, &start) {
		permanent = start.Permanent
		if start.Failure != api.FailureNone {
			failure = start.Failure
		}
	}
	a.setStatus(func(s *api.AllocationStatus) { s.Failure, s.FinishedAt = failure, now.UnixMilli() })
	if failure == api.FailurePortTaken {
		// The port is in use, so restarting would fail again. Fail the allocation and let the scheduler choose another
		// port or node.
		a.setStatus(func(s *api.AllocationStatus) { s.Port = uint16(start.Port) })
		a.finish(api.PhaseFailed, api.JoinReasons(api.NewReason(api.ReasonStartFailed, err), start.Holder))
		return
	}
	a.restartOrFail(p, restartRequest{reason: api.NewReason(api.ReasonStartFailed, err), useMaxDelay: permanent}, now)
}
