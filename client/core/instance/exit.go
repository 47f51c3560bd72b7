package instance

import (
	"syscall"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

// shortRun is the uptime below which a crash may be due to a dependency that has not started yet.
const shortRun = time.Minute

// afterExit completes, restarts or fails the allocation after its current instance has exited.
func (a *State) afterExit(x driver.Exit, p *Policy, now time.Time) {
	if p == nil {
		a.Stage, a.Exit = StageExited, &x
		a.setStatus(func(s *model.AllocationStatus) {
			s.Message = reason.Join(exitReason(x, 0), reason.AwaitingJob.New())
		})
		return
	}
	a.Exit = nil
	a.recordExit(x)
	why := exitReason(x, p.Memory)
	if cause := outsideCause(x); cause != "" && a.Part == "" {
		a.recordKill(cause.New(), now)
		why = reason.Without(why, cause)
	}
	finishedWork := succeeded(x) && !x.Interrupted
	mayComplete := p.Batch || p.MayComplete
	if finishedWork && mayComplete {
		a.finish(api.PhaseComplete, why)
		return
	}
	byMachine := !x.OOM && (x.KilledBy != "" || a.Outage != OutageNone)
	mustNotRepeat := p.RunsOnce && a.Part == ""
	if byMachine && !mustNotRepeat {
		a.restartExcused(why, now.Add(excusedDelay))
		return
	}
	a.afterFailure(x, why, p, now)
}

func succeeded(x driver.Exit) bool { return x.Code == 0 && x.Signal == 0 && !x.OOM }

// afterFailure restarts or fails the allocation after an exit that the machine has not caused.
func (a *State) afterFailure(x driver.Exit, why api.Reason, p *Policy, now time.Time) {
	final := p.Restart.Condition == api.RestartNever && x.Code >= 0 // Without an exit code, the instance was lost.
	if succeeded(x) {
		if !x.Interrupted {
			if p.Restart.Condition != "" {
				final = true
				why = reason.Join(why, reason.RoutedExit.New())
			} else {
				why = reason.Join(why, reason.ServiceExit.New())
			}
		}
		a.setStatus(func(s *model.AllocationStatus) { s.Failure = model.FailureExit })
	}
	uptime := time.Duration(0)
	if a.Status.StartedAt > 0 {
		uptime = x.FinishedAt.Sub(time.UnixMilli(a.Status.StartedAt))
	}
	if uptime >= shortRun && a.Kills.endedEarlierRun() {
		a.forgetKills() // It would read as the cause of this exit.
	}
	if final && !a.mayHaveStartedTooEarly(p, uptime) {
		a.finish(api.PhaseFailed, why)
		return
	}
	a.restartOrFail(p, restartRequest{reason: why, uptime: uptime}, now)
	a.countFaultyRun(why, uptime < shortRun && !x.OOM, p, now)
}

// mayHaveStartedTooEarly reports whether a crash deserves another try, whatever the restart condition says. After a
// reboot, a node starts all instances at once, without regard to their dependencies.
func (a *State) mayHaveStartedTooEarly(p *Policy, uptime time.Duration) bool {
	const maxTries = 7 // about two minutes with the default delays
	recentlyResumed := a.Resumed > 0 && a.Status.Restarts < a.Resumed+maxTries
	crashedAtOnce := uptime < shortRun
	return recentlyResumed && p.HasDependencies && crashedAtOnce
}

// outsideCause returns what the machine has done to end the instance, or "".
func outsideCause(x driver.Exit) reason.Plain {
	switch {
	case !x.NodeRanOut:
		return x.KilledBy
	case x.Signal == int(syscall.SIGKILL):
		return reason.NodeMemory
	}
	return reason.NodeMemoryChild
}

// exitReason describes why an instance exited. The memory argument is the instance's memory limit in MiB, or 0 if
// unknown.
func exitReason(x driver.Exit, memory int64) api.Reason {
	if x.Code < 0 && x.Message != "" { // the exit code is unknown
		return TextReason(reason.Driver, x.Message)
	}
	exit := reason.Exit.New(x.Code, x.Signal)
	if x.OOM {
		switch {
		case x.Signal != int(syscall.SIGKILL): // the kernel killed a child process, but the program exited by itself
			exit = reason.Join(exit, ChildKillReason(memory, x.NodeRanOut))
		case x.NodeRanOut:
			exit = reason.Join(exit, reason.NodeMemory.New())
		default:
			exit = reason.OutOfMemory.New(memory)
		}
	}
	if x.Interrupted {
		// The instance must have been stopped externally, since exitReason is not called when Cube stops an instance.
		exit = reason.Join(exit, reason.Interrupted.New())
	}
	if x.Message != "" {
		exit = reason.Join(exit, TextReason(reason.Driver, x.Message))
	}
	return exit
}

// ChildKillReason says why the kernel has killed a process other than the program itself. limit is in MiB.
func ChildKillReason(limit int64, nodeRanOut bool) api.Reason {
	if nodeRanOut {
		return reason.NodeMemoryChild.New()
	}
	return reason.ChildMemory.New(limit)
}

// TextReason returns a reason that contains text from a driver or another external source. If the text is already an
// encoded reason, it is returned unchanged.
func TextReason(code reason.Args1[string], text string) api.Reason {
	if r, ok := reason.As(text); ok || text == "" {
		return r
	}
	return code.New(text)
}

// rounded rounds a duration to milliseconds, for use in a message.
func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
