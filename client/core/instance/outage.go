package instance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

// Outage is what the client knows about an instance while its engine doesn't respond.
type Outage uint8

const (
	OutageNone      Outage = iota // the engine works
	OutageAnswering               // the instance has outlived the engine
	OutageSilent                  // the instance doesn't answer, is not running, or should stop
)

// machineEvent is an event about the machine. It doesn't count against the restart policy.
type machineEvent interface {
	apply(a *State, p *Policy, now time.Time)
}

// Events about the machine.
type (
	// Sighted tells whether an instance was found without the help of its engine.
	Sighted struct {
		Handle driver.Handle
		Alive  bool
	}
	// EngineBack has the allocation's containers, as listed no earlier than At by an engine that responds again.
	EngineBack struct {
		Found []driver.Instance
		At    time.Time
	}
	// AddressChanged means that the instance's ports are published on an address that the node no longer has.
	AddressChanged struct{ To string }
	// CannotStart means that the machine keeps one of the allocation's containers from starting.
	CannotStart struct {
		Ref    Ref
		Reason api.Reason
	}
)

const (
	// excusedDelay is the delay after an exit that the machine has caused. It only prevents a busy loop.
	excusedDelay = time.Second
	// machineRetry is how often a start is retried while the machine makes it fail.
	machineRetry = 5 * time.Second
	// faultDelay limits the backoff on a machine with a fault, so that an instance is back soon after the repair.
	faultDelay = 15 * time.Second
	// maxFaultyRuns is the number of quick crashes in a row after which the machine's fault gets the blame. One crash
	// is not enough, because it may be an ordinary one, and there may be no other node to go to.
	maxFaultyRuns = 3
	// clockSlack allows for an engine that has a clock of its own.
	clockSlack = 10 * time.Second
)

// setEngineDown records whether the allocation's engine is down. Call it after every change.
func (a *State) setEngineDown(down bool) {
	switch {
	case !down || a.Ended():
		a.setOutage(OutageNone)
	case !a.mayAnswer():
		a.setOutage(OutageSilent)
	case a.Outage == OutageNone:
		a.setOutage(OutageAnswering) // The instance stays in rotation until the first Sighted event.
	}
	for i := range a.Hooks {
		a.Hooks[i].Outage = a.Outage
	}
}

func (a *State) mayAnswer() bool {
	if !a.HasInstance() || a.StopReason != "" {
		return false
	}
	return a.Stage == StageRunning || a.Stage == StageUnknown
}

func (a *State) setOutage(o Outage) {
	if a.Outage != o {
		a.Outage = o
		a.Status.Seq++
	}
}

// Report returns the status to send to the servers. During an outage, Status itself keeps what was last known.
func (a *State) Report() model.AllocationStatus {
	s := a.Status
	if a.Outage == OutageNone {
		return s
	}
	s.Failure = model.FailureEngine
	switch {
	case s.Phase == api.PhasePending: // Keep the cause of the restart.
		s.Message = reason.Join(reason.Without(s.Message, reason.Restart),
			reason.AwaitEngine.New())
	case s.Phase != api.PhaseRunning || a.StopReason != "":
		s.Health = model.HealthOf(s.Phase, api.HealthUnhealthy)
		s.Message = reason.AwaitEngine.New()
	case a.Outage == OutageSilent || s.Health == api.HealthUnhealthy:
		s.Health = api.HealthUnhealthy
		s.Message = reason.Silent.New()
	default:
		s.Message = reason.StillAnswers.New()
	}
	if a.DiskStalled {
		s.Message = reason.DiskStalled.New()
	}
	s.Message = a.Kills.appendTo(s.Message)
	return s
}

func (e Sighted) apply(a *State, _ *Policy, _ time.Time) {
	stale := a.Outage == OutageNone || e.Handle != a.Instance
	if stale || !a.mayAnswer() {
		return
	}
	if e.Alive {
		a.setOutage(OutageAnswering)
	} else {
		a.setOutage(OutageSilent)
	}
}

// apply catches up with what has happened during an outage, and makes every call that waits for a retry due.
func (e EngineBack) apply(a *State, p *Policy, now time.Time) {
	a.stepHooks(e, p, now)
	i := slices.IndexFunc(e.Found, func(in driver.Instance) bool { return in.Handle.Key == a.Key() })
	listed := i >= 0
	if listed && a.Ended() && !slices.Contains(a.Old, e.Found[i].Handle) {
		a.Old = append(slices.Clip(a.Old), e.Found[i].Handle) // The engine has finished a start that had timed out.
	}
	if a.Stage == StageRunning {
		switch {
		case listed && e.Found[i].Exit != nil:
			a.exited(Exited{Key: a.Key(), Exit: *e.Found[i].Exit}, p, now)
		case !listed && a.Status.StartedAt < e.At.UnixMilli():
			a.afterExit(goneExit(now), p, now)
		}
	}
	a.RemoveAt = time.Time{}
	a.Failures = 0
	a.Due = a.StopAt
}

// restartExcused schedules the next instance without consulting the restart policy.
func (a *State) restartExcused(reason api.Reason, due time.Time) {
	a.retire()
	a.Stage = StagePending
	a.Due = due
	a.Resumed = a.Status.Restarts + 1
	a.setStatus(func(s *model.AllocationStatus) {
		s.Restarts++
		s.Phase = api.PhasePending
		s.Failure = model.FailureNone
		s.Message = reason
	})
}

// retryStart repeats a start that the machine has made fail. The key stays the same, so the driver adopts a container
// that the engine has started after all.
func (a *State) retryStart(err error, now time.Time) {
	a.Stage = StagePending
	a.Due = now.Add(machineRetry)
	a.Refusals++
	a.setStatus(func(s *model.AllocationStatus) { s.Message = reason.StartFailed.New(err) })
}

// countFaultyRun hands the allocation back to the servers if its program keeps crashing on a machine with a fault. On a
// full disk, the start can succeed, because Docker may use the blocks that are reserved for root. The program then
// fails.
func (a *State) countFaultyRun(why api.Reason, short bool, p *Policy, now time.Time) {
	if a.StartFault == "" || !short {
		a.faultyRuns = 0
		return
	}
	a.faultyRuns++
	restarts := a.Stage == StagePending && a.Part == ""
	if restarts && a.faultyRuns >= maxFaultyRuns {
		event := CannotStart{Ref: a.Ref(), Reason: reason.Join(why, reason.Driver.New(a.StartFault))}
		event.apply(a, p, now)
	}
}

// MayOverlap reports whether it is harmless if the engine briefly runs the instance beside its replacement.
func (p *Policy) MayOverlap() bool { return p != nil && !p.Exclusive }

// mayStartElsewhere reports whether nothing is lost if another node takes the allocation.
func (a *State) mayStartElsewhere(p *Policy) bool {
	if p == nil || p.isOneOff() || a.Stage != StagePending {
		return p.MayOverlap()
	}
	untouched := a.Status.StartedAt == 0 && len(a.Hooks) == 0
	return untouched || !p.HasData
}

// apply hands the allocation back to the servers if it can. During an outage, the leader decides that.
func (e CannotStart) apply(a *State, p *Policy, now time.Time) {
	m := a.container(e.Ref)
	if m == nil || a.Outage != OutageNone {
		return
	}
	handedBack := a.Stage == StageCleanup && a.Status.Failure == model.FailureEngine
	mayBeSkipped := p.MayOverlap() || handedBack
	if m.Kind == api.KindPoststop && mayBeSkipped { // Skip the hook, or the allocation could never end.
		a.stepHook(HookEvent{Ref: e.Ref, Event: Stop{Reason: e.Reason}}, p, now)
		return
	}
	active := slices.Contains([]Stage{StagePending, StageStarting, StageRunning}, a.Stage)
	if !active || !a.mayStartElsewhere(p) {
		return
	}
	if m.Part != "" {
		e.Reason = m.HookReason(e.Reason)
	}
	idle := a.Stage == StagePending && !a.waitsForOld()
	a.stopFailed(e.Reason)
	a.Outcome.Failure = model.FailureEngine
	if idle {
		a.finishStop()
	}
}

// OnOldAddress reports whether the instance must restart to be reachable at the node's address. It is left alone if it
// must not run twice.
func (a *State) OnOldAddress(p *Policy, address string) bool {
	if len(a.Ports) == 0 {
		return false
	}
	if p == nil || p.RunsOnce {
		return false
	}
	addressChanged := a.Address != "" && a.Address != address
	active := a.Stage == StageRunning || a.Stage == StagePending
	return addressChanged && active
}

func (e AddressChanged) apply(a *State, _ *Policy, _ time.Time) {
	a.restartRunning(reason.AddressChanged.New(e.To))
	a.Address = ""
	a.Due = time.Time{} // Earlier starts may have failed because the old address was gone.
}

// correctStartTime corrects a start time that is in the future because the machine's clock has been set back. The
// instance could not become healthy before that time.
func (a *State) correctStartTime(now time.Time) {
	if a.Stage == StageRunning && a.Status.StartedAt > now.Add(clockSlack).UnixMilli() {
		a.setStatus(func(s *model.AllocationStatus) { s.StartedAt = now.UnixMilli() })
	}
}
