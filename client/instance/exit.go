package instance

import (
	"syscall"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/client/driver"
)

// shortRun is the uptime below which a crash may be due to missing sticky data. If an instance starts without its
// data and exits within this time, the exit reason says so.
const shortRun = time.Minute

// afterExit completes, restarts or fails the allocation after its current instance has exited.
func (a *State) afterExit(x driver.Exit, p *Policy, now time.Time) {
	if p == nil {
		a.Stage, a.Exit = StageExited, &x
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
	byMachine := !x.OOM && (x.KilledBy != "" || a.Outage != OutageNone)
	if oneOff := p.RunsOnce && a.Part == ""; byMachine && !oneOff { // A one-off job must not run twice.
		a.restartExcused(reason, now.Add(excusedDelay))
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
	if hasReason(a.DataNote, api.ReasonNoData) && uptime < shortRun {
		reason = api.JoinReasons(reason, a.DataNote)
	}
	a.DataNote = ""
	a.restartOrFail(p, restartRequest{reason: reason, uptime: uptime}, now)
}

// exitReason describes why an instance exited. The memory argument is the instance's memory limit in MiB, or 0 if
// unknown.
func exitReason(x driver.Exit, memory int64) api.Reason {
	if x.Code < 0 && x.Message != "" { // the exit code is unknown
		return TextReason(api.ReasonDriver, x.Message)
	}
	exit := api.NewReason(api.ReasonExit, x.Code, x.Signal)
	if x.OOM && x.Signal == int(syscall.SIGKILL) {
		exit = api.NewReason(api.ReasonOutOfMemory, memory)
	} else if x.OOM { // the kernel killed a child process, but the program exited by itself
		exit = api.JoinReasons(exit, api.NewReason(api.ReasonChildMemory, memory))
	}
	if x.Interrupted {
		// The instance must have been stopped externally, since exitReason is not called when Cube stops an instance.
		exit = api.JoinReasons(exit, api.NewReason(api.ReasonInterrupted))
	}
	if x.Message != "" {
		exit = api.JoinReasons(exit, TextReason(api.ReasonDriver, x.Message))
	}
	return exit
}

// TextReason returns a reason that contains text from a driver or another external source. If the text is already an
// encoded reason, it is returned unchanged.
func TextReason(code api.ReasonCode, text string) api.Reason {
	if r, ok := api.AsReason(text); ok || text == "" {
		return r
	}
	return api.NewReason(code, text)
}

// hasReason reports whether r starts with the given code.
func hasReason(r api.Reason, code api.ReasonCode) bool {
	parts := api.ReasonParts(r)
	return len(parts) > 0 && parts[0].Code == code
}

// formatDuration formats d, rounding to milliseconds and omitting trailing zero units (5m instead of 5m0s).
func formatDuration(d time.Duration) string {
	return brief.Duration(d.Round(time.Millisecond))
}
