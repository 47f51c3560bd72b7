package client

import (
	"time"

	"cube/api"
	"cube/client/driver"
)

// Events that drive an allocation's state machine.
type (
	evStop     struct{ Reason api.Reason }  // stop without a shutdown delay
	evStarting struct{}                     // the client is about to call the driver's Start
	evProgress struct{ Message api.Reason } // progress update from a driver or data migration
	evMigrated struct {                     // sticky data migration has finished
		Note api.Reason
		Err  error
	}
	evStarted struct { // Start has succeeded
		Handle driver.Handle
		At     time.Time
	}
	evStartFailed struct{ Err error }
	evExited      struct { // an instance has exited
		Key  driver.Key
		Exit driver.Exit
	}
	evStopped struct{ Err error } // Stop has returned
	evRemoved struct {            // an old instance was removed, or its removal failed
		Handle driver.Handle
		Err    error
	}
	evFileChanged struct{ File string }    // a template has changed in a way that requires a restart
	evReloaded    struct{ Version uint64 } // this job version's files have been written and reloaded
	evJobArrived  struct{}                 // the job specification has arrived
	evTick        struct{}                 // a timer has fired
)

// step is a pure function that applies an event and returns the allocation's new state. The stage is changed only here
// and in syncHooks. The policy p is nil until the job spec arrives. Call allocation.next afterward to get the next
// driver call.
func step(a allocation, event any, p *policy, now time.Time) allocation {
	switch e := event.(type) {
	case evStop:
		a.stopNow(e.Reason)
	case evStarting:
		a.Stage, a.Exit = stageStarting, nil
		a.StartedVersion, a.HasHooks = a.Version, p.hasHooks()
		a.setStatus(func(s *api.AllocationStatus) { s.Phase, s.Message = api.PhasePreparing, "" })
	case evProgress:
		a.progressed(e.Message)
	case evMigrated:
		a.migrated(e, p, now)
	case evStarted:
		a.started(e, p, now)
	case evStartFailed:
		a.startFailed(e.Err, p, now)
	case evExited:
		a.exited(e, p, now)
	case evKilled:
		a.recordKill(e.Cause, now)
	case evStopped:
		a.stopped(e.Err, now)
	case evRemoved:
		a.removed(e, now)
	case evFileChanged:
		a.restartForFile(e.File)
	case evReloaded:
		a.reload = reloadState{version: e.Version}
	case evProbed:
		a.probed(e, p, now)
	case evCounted:
		a.counted(e, now)
	case evHook:
		a.stepHook(e, p, now)
	case evJobArrived:
		a.stepHooks(e, p, now)
		if a.Stage == stageExited && p != nil {
			a.afterExit(*a.Exit, p, now)
		}
	case evTick:
		a.stepHooks(e, p, now)
		a.checkDeadlines(p, now)
	}
	a.updateHealth(event, p, now)
	a.updateReload(p, now)
	return a
}

// deadline returns when the allocation needs an evTick to enforce a time limit, or zero if it has none.
func (a *allocation) deadline(p *policy) time.Time {
	return api.Earliest(a.maxRunDeadline(p), api.Earliest(a.disconnectDeadline(p), a.killExpiry()))
}

// checkDeadlines stops the allocation if any of its deadlines have passed.
func (a *allocation) checkDeadlines(p *policy, now time.Time) {
	passed := func(deadline time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }
	if passed(a.OrphanDeadline) {
		a.OrphanDeadline = time.Time{}
		a.requestStop(api.NewReason(api.ReasonOrphan))
	}
	if passed(a.killExpiry()) {
		a.forgetKills()
	}
	if passed(a.disconnectDeadline(p)) {
		a.stopDisconnected(p, now)
	}
	if passed(a.maxRunDeadline(p)) {
		a.stopOverdue(p, now)
	}
}

func (a *allocation) progressed(message api.Reason) {
	switch a.Stage {
	case stageStarting:
		a.setStatus(func(s *api.AllocationStatus) { s.Message = message })
	case stagePending:
		a.setStatus(func(s *api.AllocationStatus) { s.Phase, s.Message = api.PhasePreparing, message })
	}
}

func (a *allocation) started(e evStarted, p *policy, now time.Time) {
	early := a.Exit
	a.Instance, a.Exit = e.Handle, nil
	if a.Stage == stageStopping {
		return // the next driver call will stop this instance
	}
	a.Stage = stageRunning
	a.setStatus(func(s *api.AllocationStatus) {
		s.Phase = api.PhaseRunning
		s.Health = api.HealthUnknown
		s.Message = a.DataNote
		s.StartedAt, s.Port = e.At.UnixMilli(), 0
		switch s.Failure {
		case api.FailureStart, api.FailurePortTaken, api.FailureImage:
			s.Failure = api.FailureNone
		}
	})
	if early != nil {
		a.afterExit(*early, p, now)
	}
}

func (a *allocation) exited(e evExited, p *policy, now time.Time) {
	if e.Key != a.key() {
		return // the event is for a previous instance that is being removed
	}
	if e.Exit.FinishedAt.IsZero() {
		e.Exit.FinishedAt = now
	}
	switch a.Stage {
	case stageStarting:
		a.Exit = &e.Exit
	case stageRunning:
		a.afterExit(e.Exit, p, now)
	case stageStopping:
		a.recordExit(e.Exit)
		// The instance has exited, so the driver's Stop call will now succeed. Retry it immediately.
		a.Due = time.Time{}
	}
}

// recordExit copies the instance's exit result to the status.
func (a *allocation) recordExit(x driver.Exit) {
	a.setStatus(func(s *api.AllocationStatus) {
		s.ExitCode, s.Signal, s.FinishedAt = int32(x.Code), uint8(x.Signal), x.FinishedAt.UnixMilli()
		s.Failure = api.FailureExit
		switch {
		case x.OOM:
			s.Failure = api.FailureOOM
		case x.Code == 0 && x.Signal == 0:
			s.Failure = api.FailureNone
		}
	})
}
