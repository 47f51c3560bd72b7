package instance

import (
	"errors"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

// Event is something that has happened to an allocation: one of the types below, or Probed, Counted, Killed,
// HookEvent, ScheduleChecks, a machineEvent or a record.
type Event any

// Events that drive an allocation's state machine.
type (
	Stop     struct{ Reason api.Reason } // stop without a shutdown delay
	Starting struct {                    // the client is about to call the driver's Start
		Address string
		Fault   string // what is known to be wrong with the machine, if anything
	}
	Progress struct{ Message api.Reason } // progress update from a driver
	Started  struct {                     // Start has succeeded
		Handle driver.Handle
		At     time.Time
	}
	StartFailed struct{ Err error }
	Exited      struct { // an instance has exited
		Key  driver.Key
		Exit driver.Exit
	}
	Stopped struct{ Err error } // Stop has returned
	Removed struct {            // an old instance was removed, or its removal failed
		Handle driver.Handle
		Err    error
	}
	FileChanged struct{ File string }    // a template has changed in a way that requires a restart
	Reloaded    struct{ Version uint64 } // this job version's files have been written and reloaded
	JobArrived  struct{}                 // the job specification has arrived
	Tick        struct{}                 // a timer has fired
)

// step applies an event other than a record.
func (a *State) step(event Event, p *Policy, now time.Time) {
	switch e := event.(type) {
	case Stop:
		a.stopOnNode(e.Reason, p)
	case Starting:
		a.Stage, a.Exit = StageStarting, nil
		a.Address = e.Address
		a.StartFault = e.Fault
		a.StartedVersion, a.HasHooks = a.Version, p.hasHooks()
		a.setStatus(func(s *model.AllocationStatus) { s.Phase, s.Message = api.PhasePreparing, "" })
	case Progress:
		a.progressed(e.Message)
	case Started:
		a.started(e, p, now)
	case StartFailed:
		a.startFailed(e.Err, p, now)
	case Exited:
		a.exited(e, p, now)
	case Killed:
		a.recordKill(e.Cause, now)
	case Stopped:
		a.stopped(e.Err, now)
	case Removed:
		a.removed(e, now)
	case FileChanged:
		a.fileChanged(e.File, p)
	case machineEvent:
		e.apply(a, p, now)
	case Reloaded:
		a.reload = reloadState{version: e.Version}
	case Probed:
		a.probed(e, p, now)
	case Counted:
		a.counted(e, now)
	case HookEvent:
		a.stepHook(e, p, now)
	case JobArrived:
		a.stepHooks(e, p, now)
		if a.Stage == StageExited && p != nil {
			a.afterExit(*a.Exit, p, now)
		}
	case Tick:
		a.stepHooks(e, p, now)
		a.checkDeadlines(p, now)
	}
	a.correctStartTime(now)
	a.updateHealth(event, p, now)
	a.updateReload(p, now)
}

// fileChanged restarts the instance, unless it must not run twice.
func (a *State) fileChanged(file string, p *Policy) {
	if p == nil || !p.RunsOnce {
		a.restartRunning(reason.FileChanged.New(file))
	}
}

func (a *State) progressed(message api.Reason) {
	if a.Stage == StageStarting || a.Stage == StageStopping {
		a.setStatus(func(s *model.AllocationStatus) { s.Message = message })
	}
}

func (a *State) started(e Started, p *Policy, now time.Time) {
	early := a.Exit
	a.Refusals = 0
	a.Instance, a.Exit = e.Handle, nil
	if a.Status.Failure == model.FailureImageDenied { // Even if it must stop, the servers must know that it has run.
		a.setStatus(func(s *model.AllocationStatus) { s.Failure = model.FailureNone })
	}
	if a.Stage == StageStopping {
		return // the next driver call will stop this instance
	}
	a.Stage = StageRunning
	a.setStatus(func(s *model.AllocationStatus) {
		s.Phase = api.PhaseRunning
		s.Health = api.HealthUnknown
		s.Message = ""
		s.StartedAt, s.Port = e.At.UnixMilli(), 0
		switch s.Failure {
		case model.FailureStart, model.FailurePortTaken, model.FailureImage, model.FailureImageRefused:
			s.Failure = model.FailureNone
		}
	})
	if early != nil {
		a.afterExit(*early, p, now)
	}
}

func (a *State) exited(e Exited, p *Policy, now time.Time) {
	if e.Key != a.Key() {
		return // the event is for a previous instance that is being removed
	}
	if e.Exit.FinishedAt.IsZero() {
		e.Exit.FinishedAt = now
	}
	switch a.Stage {
	case StageStarting:
		a.Exit = &e.Exit
	case StageRunning:
		a.afterExit(e.Exit, p, now)
	case StageStopping:
		a.recordExit(e.Exit)
		// The instance has exited, so the driver's Stop call will now succeed. Retry it immediately.
		a.Due = time.Time{}
	}
}

// recordExit copies the instance's exit result to the status.
func (a *State) recordExit(x driver.Exit) {
	a.setStatus(func(s *model.AllocationStatus) {
		s.ExitCode, s.Signal, s.FinishedAt = int32(x.Code), uint8(x.Signal), x.FinishedAt.UnixMilli()
		s.Failure = model.FailureExit
		switch {
		case x.OOM:
			s.Failure = model.FailureOOM
		case x.Code == 0 && x.Signal == 0:
			s.Failure = model.FailureNone
		}
	})
}

func (a *State) startFailed(err error, p *Policy, now time.Time) {
	a.Exit = nil
	if a.Stage == StageStopping {
		a.finishStop()
		return
	}
	var start *driver.StartError
	failure, permanent := model.FailureStart, false
	if errors.As(err, &start) {
		permanent = start.Permanent
		if start.Failure != model.FailureNone {
			failure = start.Failure
		}
	}
	if a.Outage != OutageNone || failure == model.FailureEngine {
		a.retryStart(err, now)
		return
	}
	a.setStatus(func(s *model.AllocationStatus) { s.Failure, s.FinishedAt = failure, now.UnixMilli() })
	if failure == model.FailurePortTaken {
		// The port is in use, so restarting would fail again. Fail the allocation and let the scheduler choose another
		// port or node.
		a.setStatus(func(s *model.AllocationStatus) { s.Port = uint16(start.Port) })
		a.finish(api.PhaseFailed, reason.Join(reason.StartFailed.New(err), start.Holder))
		return
	}
	if failure == model.FailureImageDenied {
		a.awaitLogin(p, reason.StartFailed.New(err), start.LogIn, now)
		return
	}
	a.restartOrFail(p, restartRequest{reason: reason.StartFailed.New(err), useMaxDelay: permanent}, now)
}
