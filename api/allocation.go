package api

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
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
	PhaseComplete // The instance was stopped on request, or its task may complete and it exited with code 0.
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

// Allocation is the API representation of an allocation.
type Allocation struct {
	ID            string
	Name          string // web[0], or shop/web[0] if the job and the task have different names
	Job           string
	Task          string
	Slot          int // the number in web[2]
	JobVersion    uint64
	NodeID        string
	NodeName      string
	NodeAddress   string          // has the private ports; see AddressOf
	PublicAddress string          `json:",omitempty"` // has the public ports
	PublicPorts   []string        `json:",omitempty"` // labels
	Published     []PublishedPort `json:",omitempty"`
	Desired       Desired
	DesiredReason string `json:",omitempty"`
	Phase         Phase
	Health        HealthStatus // HealthUnknown unless the instance is running
	Restarts      int
	ExitCode      *int                  `json:",omitempty"` // exit code of the latest run
	Signal        int                   `json:",omitempty"` // the signal that ended the latest run
	OOM           bool                  `json:",omitempty"` // the latest run was killed for lack of memory
	Message       string                `json:",omitempty"`
	Part          string                `json:",omitempty"` // the sidecar or hook that Message refers to
	Disconnected  *DisconnectedInstance `json:",omitempty"` // set while the node is disconnected
	Ports         []PortBinding         `json:",omitempty"`
	Devices       []DeviceClaim         `json:",omitempty"`
	Volumes       []VolumeRequest       `json:",omitempty"`
	SharedMounts  []VolumeRequest       `json:",omitempty"`
	Resources     Resources
	Evaluation    string // ID of the evaluation that placed it
	Replaces      string `json:",omitempty"` // allocation ID
	ReplacedBy    string `json:",omitempty"` // allocation ID
	CreatedAt     time.Time
	ModifiedAt    time.Time
	StartedAt     time.Time // zero if the instance never started
	FinishedAt    time.Time // zero if the instance hasn't finished
	CreateIndex   uint64    // Raft index at which it was created
	ModifyIndex   uint64    // Raft index of the latest change

	// ListensElsewhere is set if a check fails because the program listens on the wrong address or port.
	ListensElsewhere bool `json:",omitempty"`
	// Unknown is set if the node's engine is down, so that Phase is only the last known one.
	Unknown bool `json:",omitempty"`
	// Excused is set if the instance has restarted, but not because it failed. The node may have rebooted, for example.
	Excused bool `json:",omitempty"`
	// SlowStop is set if the instance is taking long to stop. Message then says what it is waiting for.
	SlowStop bool `json:",omitempty"`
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

// SlotKey identifies a slot within a job.
type SlotKey struct {
	task string
	slot int
}

// SlotKey returns the slot that a occupies.
func (a *Allocation) SlotKey() SlotKey { return SlotKey{a.Task, a.Slot} }

// OnePerSlot returns one allocation per slot. It prefers an allocation with the given job version, even a failed one,
// and falls back to the slot's current allocation. The input must be in the order the servers return it: sorted by task
// and slot, with each slot's current allocation first.
func OnePerSlot(allocs []*Allocation, version uint64) []*Allocation {
	index := map[SlotKey]int{}
	var out []*Allocation
	for _, a := range allocs {
		i, seen := index[a.SlotKey()]
		switch {
		case !seen:
			index[a.SlotKey()] = len(out)
			out = append(out, a)
		case a.JobVersion == version && out[i].JobVersion != version:
			out[i] = a
		}
	}
	return out
}

// OnlyTask filters the job status down to the given task's instances. If no task is specified, the status is returned
// unchanged.
func (s *JobStatus) OnlyTask(task string) (*JobStatus, error) {
	if task == "" {
		return s, nil
	}
	if s.Job.Task(task) == nil {
		var names []string
		for _, t := range s.Job.Tasks {
			names = append(names, t.Name)
		}
		return nil, Errorf(CodeNotFound, "job %q has no task %q. Available tasks: %s", s.Job.Name, task,
			strings.Join(names, ", "))
	}
	one := *s
	one.Allocations = slices.DeleteFunc(slices.Clone(s.Allocations), func(a *Allocation) bool {
		return a.Task != task
	})
	one.Releases = slices.DeleteFunc(slices.Clone(one.Releases), func(r ReleaseStatus) bool { return r.Task != task })
	one.Refusals = slices.DeleteFunc(slices.Clone(one.Refusals), func(v RefusalView) bool { return v.Task != task })
	one.Routes = slices.DeleteFunc(slices.Clone(one.Routes), func(v *RouteView) bool { return v.Task != task })
	one.Services = slices.DeleteFunc(slices.Clone(one.Services), func(v *ServiceView) bool {
		return v.Task != task
	})
	one.Autoscaling = slices.DeleteFunc(slices.Clone(one.Autoscaling), func(a AutoscaleStatus) bool {
		return a.Task != task
	})
	return &one, nil
}

// InstanceState summarizes an instance's phase, health and desired state in one word.
type InstanceState string

const (
	StateFailed       InstanceState = "failed"
	StateLost         InstanceState = "lost"
	StateFailing      InstanceState = "failing" // the instance crashed or failed to start, and the node is retrying
	StateUnhealthy    InstanceState = "unhealthy"
	StateUnplaced     InstanceState = "unplaced" // the slot needs an instance, but none has been placed
	StateDisconnected InstanceState = "disconnected"
	StateUnknown      InstanceState = "unknown"  // see AllocationRow.Unknown
	StateStarting     InstanceState = "starting" // the instance is not healthy yet
	StateStopping     InstanceState = "stopping"
	StateRunning      InstanceState = "running" // the instance is running and healthy
	StateQueued       InstanceState = "queued"  // the slot waits for its turn; see Task.Parallel
	StateComplete     InstanceState = "complete"
	StateStopped      InstanceState = "stopped"
)

// InstanceStates returns all states, worst first.
func InstanceStates() []InstanceState {
	return []InstanceState{StateFailed, StateLost, StateFailing, StateUnhealthy, StateUnplaced, StateDisconnected,
		StateUnknown, StateStarting, StateStopping, StateRunning, StateComplete, StateQueued, StateStopped}
}

// Note explains why the instance is stopping or not running. It returns "" if no explanation applies.
func (a *Allocation) Note() string {
	switch {
	case a.Phase == PhaseComplete:
		return ""
	case a.SlowStop:
		return a.Message
	case a.Desired == DesiredStop && a.DesiredReason != "":
		return a.DesiredReason
	case a.Phase != PhaseRunning || a.Restarts > 0 || a.Health != HealthHealthy || a.Unknown:
		return a.Message
	}
	return ""
}

// signalNames contains the names of the Linux signals on amd64 and arm64.
var signalNames = [...]string{
	1: "SIGHUP", 2: "SIGINT", 3: "SIGQUIT", 4: "SIGILL", 5: "SIGTRAP", 6: "SIGABRT", 7: "SIGBUS", 8: "SIGFPE",
	9: "SIGKILL", 10: "SIGUSR1",
	11: "SIGSEGV", 12: "SIGUSR2", 13: "SIGPIPE", 14: "SIGALRM", 15: "SIGTERM", 16: "SIGSTKFLT", 17: "SIGCHLD",
	18: "SIGCONT", 19: "SIGSTOP",
	20: "SIGTSTP", 21: "SIGTTIN", 22: "SIGTTOU", 23: "SIGURG", 24: "SIGXCPU", 25: "SIGXFSZ", 26: "SIGVTALRM",
	27: "SIGPROF", 28: "SIGWINCH",
	29: "SIGIO", 30: "SIGPWR", 31: "SIGSYS",
}

// SignalName returns the name of the given Linux signal, or "" if it has none.
func SignalName(signal int) string {
	if signal < 0 || signal >= len(signalNames) {
		return ""
	}
	return signalNames[signal]
}

// signalBase is the number that shells and container engines add to the signal number to form the exit code.
const signalBase = 128

// ExitText returns a description of how a program exited, such as "exit code 3" or "exit code 139 (SIGSEGV)". If signal
// is 0 and code is greater than 128, the signal is inferred from code.
func ExitText(code, signal int) string {
	if signal == 0 {
		signal = code - signalBase
	}
	if name := SignalName(signal); name != "" {
		return fmt.Sprintf("exit code %d (%s)", code, name)
	}
	switch code { // Shells and init processes use these exit codes when they can't run a command.
	case 126:
		return "exit code 126 (command is not executable)"
	case 127:
		return "exit code 127 (command not found)"
	}
	return fmt.Sprintf("exit code %d", code)
}

// AddressOf returns the IP address at which one of the allocation's ports is reached.
func (a *Allocation) AddressOf(p PortBinding) string {
	if slices.Contains(a.PublicPorts, p.Label) {
		return a.PublicAddress
	}
	return a.NodeAddress
}

// MaxStatusMessage is the maximum length of an instance's or a deployment's message in bytes.
const MaxStatusMessage = 512
