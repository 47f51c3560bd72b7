package api

import (
	"fmt"
	"strconv"
	"time"
)

// Desired is the state that the scheduler wants an allocation to be in. It is only changed by plans.
type Desired uint8

const (
	DesiredRun Desired = iota
	DesiredStop
)

// Phase is the lifecycle phase of an allocation. Clients report all phases except PhaseLost, which is set by the
// servers. An allocation's progress is defined by its restart count and its phase, and never moves backward (see
// ProgressLess).
type Phase uint8

const (
	PhasePending   Phase = iota // placed, but not yet picked up by the client
	PhasePreparing              // the client is pulling the image, or creating or starting the container
	PhaseRunning
	PhaseComplete // The instance was stopped on request, or it belongs to a batch job and exited with code 0.
	PhaseFailed   // the instance exited unexpectedly and has no restarts left
	PhaseLost     // the allocation's node went down
)

var desiredNames = [...]string{"run", "stop"}
var phaseNames = [...]string{"pending", "preparing", "running", "complete", "failed", "lost"}

func (d Desired) String() string { return enumString(d, desiredNames[:]) }
func (p Phase) String() string   { return enumString(p, phaseNames[:]) }

// Terminal reports whether the phase is final.
func (p Phase) Terminal() bool { return p >= PhaseComplete }

// MarshalText implements encoding.TextMarshaler.
func (d Desired) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// MarshalText implements encoding.TextMarshaler.
func (p Phase) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Desired) UnmarshalText(b []byte) error {
	return enumParse(d, b, desiredNames[:], "desired state")
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Phase) UnmarshalText(b []byte) error { return enumParse(p, b, phaseNames[:], "phase") }

func enumString[E ~uint8](v E, names []string) string {
	if int(v) < len(names) {
		return names[v]
	}
	return fmt.Sprintf("%d", uint8(v))
}

func enumParse[E ~uint8](v *E, b []byte, names []string, what string) error {
	for i, n := range names {
		if n == string(b) {
			*v = E(i)
			return nil
		}
	}
	return Errorf(CodeInvalid, "unknown %s %q", what, b)
}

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
	FailureImage      // The image was not found or the registry denied access. The client keeps retrying.
)

// External reports whether the failure was caused by the environment rather than the instance. In that case, the
// instance is replaced immediately without using up a reschedule attempt.
func (f Failure) External() bool { return f == FailurePortTaken || f == FailureDisconnect }

// Reason returns the reason to record when an instance on the named node is replaced because of this failure.
func (f Failure) Reason(node string) Reason {
	switch f {
	case FailurePortTaken:
		return NewReason(ReasonPortTakenOn, node)
	case FailureDisconnect:
		return NewReason(ReasonCutOffOn, node)
	}
	return NewReason(ReasonFailedOn, node)
}

// AllocationStatus is a client's status update for a single allocation. Seq increases with each update. The servers
// ignore updates that don't advance Seq or that would move the allocation's progress backward.
type AllocationStatus struct {
	ID         ID
	Seq        uint64
	Restarts   uint32
	Phase      Phase
	Health     HealthStatus // HealthUnknown unless the instance is running
	Routing    RoutingState `json:",omitempty"`
	Failure    Failure
	ExitCode   int32
	Signal     uint8  // signal that terminated the instance; 0 if none
	Port       uint16 // host port to quarantine; only set for FailurePortTaken
	Message    Reason // what the instance is waiting for, or why it exited
	StartedAt  int64  // last start time in Unix milliseconds (node's clock)
	FinishedAt int64  // last exit time in Unix milliseconds (node's clock)
	// ProvenVersion is the job version of the most recent files with which the instance stayed healthy for
	// min_healthy_time. The field is 0 unless the task is Reloadable.
	ProvenVersion uint64 `json:",omitempty"`
}

// MaxStatusMessage is the maximum length of AllocationStatus.Message in bytes.
const MaxStatusMessage = 512

// ProgressLess reports whether progress (r1, p1) comes before (r2, p2). Restarts are compared first, then phases. A
// terminal phase comes after everything else.
func ProgressLess(r1 uint32, p1 Phase, r2 uint32, p2 Phase) bool {
	if p1.Terminal() {
		return false
	}
	if p2.Terminal() {
		return true
	}
	return r1 < r2 || r1 == r2 && p1 < p2
}

// AllocationRow is the internal representation of an allocation, used by the scheduler and the servers. Building a row
// does not allocate, because it shares its strings with the state store.
type AllocationRow struct {
	ID                ID
	Job               string
	Task              string
	Slot              uint32
	Version           uint64 // job version the instance is running; bumped by in-place updates
	Node              string // node ID
	NodeOrdinal       int    // index into this snapshot's State.Nodes; -1 if the node no longer exists
	Replaces          ID     // the allocation being replaced; 0 if none
	Evaluation        ID     // the evaluation that placed this allocation
	Desired           Desired
	SkipShutdownDelay bool // stop without waiting for the task's ShutdownDelay
	Disconnected      bool // the node is disconnected; Phase and Health are the last known values
	Reloading         bool // the instance is not yet known to be healthy after a reload
	Phase             Phase
	Health            HealthStatus
	Routing           RoutingState
	Failure           Failure
	Restarts          uint32
	Seq               uint64
	Held              Resources // resources reserved on the node until the allocation is terminal
	CreatedAt         int64     // Unix nanoseconds (leader's clock)
	ReloadedAt        int64     // start of the latest reload, in Unix nanoseconds; 0 if there was none
	CreateIndex       uint64
	ModifyIndex       uint64
}

// Live reports whether the allocation is non-terminal and therefore still holds resources on its node.
func (r *AllocationRow) Live() bool { return !r.Phase.Terminal() }

// Wanted reports whether the instance should be running: it is neither terminal nor being stopped.
func (r *AllocationRow) Wanted() bool { return r.Live() && r.Desired == DesiredRun }

// FailedPermanently reports whether the instance failed and has no restarts left. External failures, such as port
// conflicts, are excluded.
func (r *AllocationRow) FailedPermanently() bool {
	return r.Phase == PhaseFailed && !r.Failure.External()
}

// Allocation is the API representation of an allocation.
type Allocation struct {
	ID            string
	Name          string // web[0], or shop/web[0] if the job and the task have different names
	Job           string
	Task          string
	Slot          int
	JobVersion    uint64
	NodeID        string
	NodeName      string
	NodeAddress   string
	Desired       Desired
	DesiredReason string `json:",omitempty"`
	Phase         Phase
	Health        HealthStatus // HealthUnknown unless the instance is running
	Restarts      int
	ExitCode      *int                  `json:",omitempty"` // exit code of the latest run
	Signal        int                   `json:",omitempty"`
	OOM           bool                  `json:",omitempty"`
	Message       string                `json:",omitempty"`
	Part          string                `json:",omitempty"` // the sidecar or hook that Message refers to
	Disconnected  *DisconnectedInstance `json:",omitempty"` // set while the node is disconnected
	Ports         []PortBinding         `json:",omitempty"`
	Devices       []DeviceClaim         `json:",omitempty"`
	Volumes       []VolumeRequest       `json:",omitempty"`
	Resources     Resources
	Evaluation    string
	Replaces      string `json:",omitempty"`
	ReplacedBy    string `json:",omitempty"`
	CreatedAt     time.Time
	ModifiedAt    time.Time
	StartedAt     time.Time // zero if the instance never started
	FinishedAt    time.Time // zero if the instance hasn't finished
	CreateIndex   uint64
	ModifyIndex   uint64

	// ListensElsewhere is set if a check fails because the program listens on the wrong address or port.
	ListensElsewhere bool `json:",omitempty"`
}

// InstanceName returns an instance's display name, such as web[0]. If the job and task names differ, both are included,
// as in shop/web[0].
func InstanceName(job, task string, slot uint32) string {
	index := strconv.FormatUint(uint64(slot), 10)
	if ShortName(job) == task {
		return job + "[" + index + "]"
	}
	return job + "/" + task + "[" + index + "]"
}
