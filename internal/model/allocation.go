package model

import (
	"cube/api"
	"cube/api/reason"
)

// Failure is the reason why an instance failed or was restarted.
type Failure uint8

const (
	FailureNone Failure = iota
	FailureExit         // the instance exited on its own
	// The instance could not be started because of a problem with its image, its command or the container engine.
	FailureStart
	FailureOOM        // out of memory
	FailurePortTaken  // a host port was already in use; the replacement gets different ports
	FailureCheck      // a failing health check reached its restart_after limit
	FailureTimeout    // the instance ran longer than MaxRunDuration
	FailureDisconnect // The client stopped the instance after being disconnected for StopOnClientAfter.
	FailureImage      // The image or an artifact is missing or invalid. The client keeps retrying.
	// The container engine doesn't respond. Unlike the others, this failure is only reported while it lasts. It only
	// ends an instance that the node can't start, so that the instance is placed on another node.
	FailureEngine
	FailureImageRefused // The node has the image, but won't run it as the task asks. The client keeps retrying.
	// The registry denies this node the image, which may also mean that it doesn't exist. The client keeps retrying,
	// and the scheduler moves the instance if another node can take it.
	FailureImageDenied
)

// OfImage reports whether the image or an artifact is at fault. A deployment doesn't wait for that to pass.
func (f Failure) OfImage() bool {
	return f == FailureImage || f == FailureImageRefused || f == FailureImageDenied
}

// PreventsStart reports whether the node knows that a start with this failure has not begun the program.
func (f Failure) PreventsStart() bool {
	return f.OfImage() || f == FailureStart || f == FailurePortTaken || f == FailureEngine
}

// External reports whether the failure was caused by the environment rather than the instance. In that case, the
// instance is replaced immediately without using up a reschedule attempt.
func (f Failure) External() bool {
	return f == FailurePortTaken || f == FailureDisconnect || f == FailureEngine
}

// AvoidsNode reports whether the replacement of an instance with this failure should prefer another node.
func (f Failure) AvoidsNode() bool { return !f.External() || f == FailureEngine }

// Reason returns the reason to record when an instance on the named node is replaced because of this failure.
func (f Failure) Reason(node string) api.Reason {
	switch f {
	case FailurePortTaken:
		return reason.PortTakenOn.New(node)
	case FailureDisconnect:
		return reason.CutOffOn.New(node)
	}
	return reason.FailedOn.New(node)
}

// AllocationStatus is a client's status update for a single allocation. Seq increases with each update. The servers
// ignore updates that don't advance Seq or that would move the allocation's progress backward.
type AllocationStatus struct {
	ID         api.ID
	Seq        uint64
	Restarts   uint32
	Phase      api.Phase
	Health     api.HealthStatus // HealthUnknown unless the instance is running
	Routing    RoutingState     `json:",omitempty"`
	Failure    Failure
	ExitCode   int32
	Signal     uint8      // signal that terminated the instance; 0 if none
	Port       uint16     // host port to quarantine; only set for FailurePortTaken
	Message    api.Reason // what the instance is waiting for, or why it exited
	StartedAt  int64      // last start time in Unix milliseconds (node's clock)
	FinishedAt int64      // last exit time in Unix milliseconds (node's clock)
	// ProvenVersion is the job version of the most recent files with which the instance stayed healthy for
	// min_healthy_time. The field is 0 unless the task is Reloadable.
	ProvenVersion uint64 `json:",omitempty"`
}

// ProgressLess reports whether progress (r1, p1) comes before (r2, p2). Restarts are compared first, then phases. A
// terminal phase comes after everything else.
func ProgressLess(r1 uint32, p1 api.Phase, r2 uint32, p2 api.Phase) bool {
	if p1.Terminal() {
		return false
	}
	if p2.Terminal() {
		return true
	}
	if r1 != r2 {
		return r1 < r2
	}
	return p1 < p2
}

// AllocationRow is the internal representation of an allocation, used by the scheduler and the servers. Building a row
// does not allocate, because it shares its strings with the state store.
type AllocationRow struct {
	ID                api.ID
	Job               string
	Task              string
	Slot              uint32
	Version           uint64 // job version the instance is running; bumped by in-place updates
	Node              string // node ID
	NodeOrdinal       int    // index into this snapshot's State.Nodes; -1 if the node no longer exists
	Replaces          api.ID // the allocation being replaced; 0 if none
	Evaluation        api.ID // the evaluation that placed this allocation
	Desired           api.Desired
	SkipShutdownDelay bool // stop without waiting for the task's ShutdownDelay
	Disconnected      bool // the node is disconnected; Phase and Health are the last known values
	LastResort        bool // it was serving when it was lost; see fsm.Snapshot.IsLastResort

	TokenIndex  uint64 // log index at which its token (see api.TaskAPI) was last replaced, or 0
	Reloading   bool   // the instance is not yet known to be healthy after a reload
	Phase       api.Phase
	Health      api.HealthStatus
	Routing     RoutingState
	Failure     Failure
	Restarts    uint32
	Seq         uint64
	Held        api.Resources // resources reserved on the node until the allocation is terminal
	CreatedAt   int64         // Unix nanoseconds (leader's clock)
	ModifiedAt  int64         // likewise
	ReloadedAt  int64         // start of the latest reload, in Unix nanoseconds; 0 if there was none
	ProgressAt  int64         // when its first start last advanced, or it was told to stop; 0 if neither
	CreateIndex uint64
	ModifyIndex uint64
}

// Live reports whether the allocation is non-terminal and therefore still holds resources on its node.
func (r *AllocationRow) Live() bool { return !r.Phase.Terminal() }

// CrashedOnce reports whether the instance has had its first restart, for a reason that may well not come back.
// Anything worse is an error in the list of problems.
func (r *AllocationRow) CrashedOnce() bool {
	mayPass := r.Failure == FailureExit || r.Failure == FailureCheck || r.Failure == FailureTimeout
	return mayPass && r.Restarts <= 1 && r.Phase != api.PhaseFailed
}

// Wanted reports whether the instance should be running: it is neither terminal nor being stopped.
func (r *AllocationRow) Wanted() bool { return r.Live() && r.Desired == api.DesiredRun }

// AwaitsLogin reports whether the instance should run, but can't start because its node is denied an image.
func (r *AllocationRow) AwaitsLogin() bool {
	return r.Failure == FailureImageDenied && r.Wanted() && r.Phase < api.PhaseRunning
}

// HandedOver reports whether the instance was told to stop while its node was denied an image.
func (r *AllocationRow) HandedOver() bool {
	return r.Failure == FailureImageDenied && r.Desired == api.DesiredStop
}

// FailedPermanently reports whether the instance failed and has no restarts left. External failures, such as port
// conflicts, are excluded.
func (r *AllocationRow) FailedPermanently() bool {
	return r.Phase == api.PhaseFailed && !r.Failure.External()
}

// NeverBegan reports whether the node has given the instance up without ever starting its program. startedAt is
// AllocationStatus.StartedAt. It is false for a lost or stopped instance, whose start may have gone unreported.
func (r *AllocationRow) NeverBegan(startedAt int64) bool {
	return r.Phase == api.PhaseFailed && r.Failure.PreventsStart() && startedAt == 0
}

// CutShort reports whether the instance has ended neither by completing nor by a failure of its own.
func (r *AllocationRow) CutShort() bool {
	if r.Live() {
		return false
	}
	return r.Desired == api.DesiredStop || (r.Phase != api.PhaseComplete && !r.FailedPermanently())
}

// State returns the state of the instance.
func (r *AllocationRow) State() api.InstanceState {
	switch {
	case r.Phase == api.PhaseFailed:
		return api.StateFailed
	case r.Phase == api.PhaseLost:
		return api.StateLost
	case r.Phase == api.PhaseComplete && r.Desired == api.DesiredRun:
		return api.StateComplete
	case r.Phase == api.PhaseComplete:
		return api.StateStopped
	case r.Desired == api.DesiredStop:
		return api.StateStopping
	case r.Unknown():
		return api.StateUnknown
	case r.Disconnected:
		return api.StateDisconnected
	case r.Health == api.HealthHealthy:
		return api.StateRunning
	case r.Health == api.HealthUnhealthy:
		return api.StateUnhealthy
	case r.Failure != FailureNone:
		return api.StateFailing
	}
	return api.StateStarting
}

// Proven reports whether the instance is healthy and has finished its latest reload, if any. A rolling update waits for
// this condition before it proceeds. Routing only considers Health, so an instance keeps receiving requests during a
// reload.
func (r *AllocationRow) Proven() bool { return r.Health == api.HealthHealthy && !r.Reloading }

// Unknown reports whether the instance was running when its engine stopped responding. It is unhealthy unless it still
// answers.
func (r *AllocationRow) Unknown() bool {
	return r.Phase == api.PhaseRunning && r.Failure == FailureEngine
}

// HealthOf returns h if p is PhaseRunning, and HealthUnknown otherwise.
func HealthOf(p api.Phase, h api.HealthStatus) api.HealthStatus {
	if p != api.PhaseRunning || h > api.HealthUnhealthy {
		return api.HealthUnknown
	}
	return h
}

// ListensElsewhere reports whether r says that a check failed because the program listens on the wrong address or port.
func ListensElsewhere(r api.Reason) bool {
	if _, output, ok := reason.Check.Parse(r); ok {
		r, _ = reason.As(output)
	}
	return reason.Has(r, reason.OtherPort, reason.OtherAddress)
}
