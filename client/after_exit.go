package client

import (
	"time"

	"cube/api"
	"cube/client/driver"
)

// shortRun is the uptime below which a crash may be due to missing sticky data. If the data could not be fetched and
// the instance exits within this time, the exit reason mentions the failed fetch.
const shortRun = time.Minute

// afterExit completes, restarts or fails the allocation after its current instance has exited.
func (a *allocation) afterExit(x driver.Exit, p *policy, now time.Time) {
	if p == nil {
		a.Stage, a.Exit = stageExited, &x
		a.setStatus(func(s *api.AllocationStatus) {
			s.Message = api.JoinReasons(exitReason(x, 0), api.NewReason(api.ReasonAwaitingJob))
		})
		return
	}
	a.Exit = nil
	a.recordExit(x)
	if x.KilledBy != "" && a.Part == "" {
		a.recordKill(api.NewReason(x.KilledBy), now)
	}
	success := x.Code == 0 && x.Signal == 0 && !x.OOM
	reason := exitReason(x, p.Memory)
	if success && p.Batch && !x.Interrupted {
		a.finish(api.PhaseComplete, reason)
		return
	}
	if success {
		if !x.Interrupted {
			reason = api.JoinReasons(reason, api.NewReason(api.ReasonServiceExit))
		}
		a.setStatus(func(s *api.AllocationStatus) { s.Failure = api.FailureExit })
	}
	uptime := time.Duration(0)
	if a.Status.StartedAt > 0 {
		uptime = x.FinishedAt.Sub(time.UnixMilli(a.Status.StartedAt))
	}
	if hasReason(a.DataNote, api.ReasonDataNotFetched) && uptime < shortRun {
		reason = api.JoinReasons(reason, a.DataNote)
	}
	a.DataNote = ""
	a.restartOrFail(p, restartRequest{reason: reason, uptime: uptime}, now)
}
