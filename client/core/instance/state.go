package instance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

// Stage is the state of an allocation on this node. It is more detailed than api.Phase, which is reported to the
// servers.
type Stage uint8

const (
	StagePending  Stage = iota // No instance is running. The next one starts at the time in State.Due.
	StageStarting              // the driver is starting an instance
	StageRunning               // an instance is running, as far as the client knows
	// The instance has exited, but the client needs the job spec to decide whether to restart it.
	StageExited
	StageStopping // the instance is stopping or needs to be stopped
	StageTerminal // The allocation has finished, although old instances may still need to be removed.
	// The allocation was restored after an agent restart, and the driver has not confirmed its state yet.
	StageUnknown
	StageCleanup // The main instance has exited, but its sidecars and poststop hooks have not finished.
)

// Op is a call to a driver. Each allocation and each hook has at most one call in flight.
type Op uint8

const (
	OpNone   Op = iota
	OpStart     // start the instance identified by (ID, Status.Restarts)
	OpStop      // stop Instance
	OpRemove    // remove Old[0], stopping it first if necessary
)

// State is the client-side state of an allocation, as plain data. Other packages only get copies of it, to save them or
// to pass them to another goroutine. The current state is inside an Allocation.
type State struct {
	ID api.ID
	Assigned

	Stage  Stage
	Status model.AllocationStatus // the latest status, which may not have been reported yet
	// Instance is the current instance, or the zero value if there is none. The instance may have exited without the
	// client having noticed.
	Instance       driver.Handle
	StartedVersion uint64          // the job version of the current or latest instance
	Old            []driver.Handle // previous instances that have not been removed yet
	Exit           *driver.Exit    // set if the instance exited before the driver's Start returned

	Address     string `json:",omitempty"` // the node's address at the latest start; "" if unknown
	Outage      Outage `json:",omitempty"`
	DiskStalled bool   `json:"-"` // the disk has caused the outage

	Tracker    restartTracker
	Kills      killReport `json:",omitzero"`
	StopReason api.Reason // why the allocation is being stopped; "" if it should keep running
	// Outcome holds the failure that triggered the stop (in StageStopping) or the final result (in StageCleanup).
	Outcome *outcome
	// Replacing is true while a running instance is being restarted. The new instance does not start until all old
	// instances have been removed.
	Replacing bool
	// Resumed is the number of the latest restart that was no failure, or 0. See mayHaveStartedTooEarly.
	Resumed uint32 `json:",omitempty"`
	// WasHealthy is set if the current instance has ever been healthy, and may therefore be receiving traffic.
	WasHealthy bool `json:",omitempty"`

	Due      time.Time // when to start (StagePending) or stop (StageStopping)
	StopAt   time.Time `json:",omitzero"` // end of the shutdown delay or connection drain; zero if there is none
	CountAt  time.Time `json:",omitzero"` // time of the next connection count; zero if not draining
	RemoveAt time.Time // when to retry removing Old[0]
	Orphan   bool      `json:",omitempty"` // the servers have no record of the allocation
	Failures int       // number of consecutive failed stop or remove calls

	Acked     uint64  // the latest Status.Seq that the servers have acknowledged; state.db may lag until the end
	Hooks     []State `json:",omitempty"` // sidecars, prestarts and poststops; see hooks.go
	transient `json:"-"`
}

// Assigned holds the fields that are set by the servers. Hooks inherit most of them from the main
// allocation.
type Assigned struct {
	Job     string
	Task    string
	Slot    uint32
	Version uint64 // the latest assigned job version
	Driver  string // "" until the job specification arrives
	Ports   []api.PortBinding
	Devices []api.DeviceClaim `json:",omitempty"`
	// Moved is set if the allocation replaces an instance that is migrating off another node.
	Moved bool `json:",omitempty"`
	// HadVolumes lists the volumes that existed when the allocation was assigned; see model.Assignment.
	HadVolumes  []string `json:",omitempty"`
	SlotAddress string   `json:",omitempty"` // the address of the slot, if it has one
	TokenIndex  uint64   `json:",omitempty"` // see model.AllocationRow.TokenIndex

	HasHooks bool   `json:",omitempty"` // true if the task is known to have hooks
	Part     string `json:",omitempty"` // name of the hook; "" for the allocation itself
	// Of is the restart count (Status.Restarts) of the main instance that this hook belongs to. It is set only for
	// hooks.
	Of   uint32       `json:",omitempty"`
	Kind api.PartKind `json:",omitempty"` // only set for hooks; "" if unknown
}

// outcome describes how an allocation ends.
type outcome struct {
	Phase   api.Phase
	Failure model.Failure // StageStopping only
	Message api.Reason
}

// transient contains the fields that are not preserved when the agent restarts. The exported ones say what the
// caller is doing for the allocation; see record.go.
type transient struct {
	Busy       Op        // the driver call in flight
	Queued     bool      // Queued is true while a driver call is held back by the concurrency limit.
	Counting   bool      // a connection count is in flight
	Announced  bool      // the runner has logged whether the allocation starts without a server
	Refusals   uint32    // how many starts in a row the machine has made fail
	StartFault string    // see Starting.Fault
	faultyRuns uint8     // see countFaultyRun
	SightAt    time.Time // when to look for the instance again during an outage
	// health tracks the current instance's health checks. It is nil if there are none. A healthTracker is never
	// modified in place.
	health       *healthTracker
	Wake         time.Time // when the runner's timer for this allocation fires; zero if not set
	Disconnected time.Time // when the node lost its connection to the servers; zero while it is connected
	reload       reloadState
	image        ImageInspected // the latest answer
}

// NextCall returns the next driver call to make for m, which is either a itself or one of its hooks. If no call is due,
// it returns the time at which to ask again. A zero time means that the caller should wait for an event.
func (a *State) NextCall(m *State, p *Policy, now time.Time, mayStart bool) (do Op, wake time.Time) {
	if m.Part == "" {
		return a.next(now, mayStart && !a.waitsForHooks(p), true)
	}
	return m.next(now, mayStart, !a.mustKeepHook(m))
}

// next is NextCall for a single container. The mayStart and mayRemove flags restrict which calls it can return.
func (a *State) next(now time.Time, mayStart, mayRemove bool) (do Op, wake time.Time) {
	if a.Busy != OpNone || a.Stage == StageUnknown {
		return OpNone, time.Time{}
	}
	if a.Stage == StageStopping && a.HasInstance() {
		if !now.Before(a.Due) {
			return OpStop, time.Time{}
		}
		wake = api.Earliest(wake, a.Due)
	}
	if len(a.Old) > 0 && mayRemove {
		if !now.Before(a.RemoveAt) {
			return OpRemove, time.Time{}
		}
		wake = api.Earliest(wake, a.RemoveAt)
	}
	if a.Stage == StagePending && mayStart && !a.waitsForOld() {
		if !now.Before(a.Due) {
			return OpStart, time.Time{}
		}
		wake = api.Earliest(wake, a.Due)
	}
	return OpNone, wake
}

// HasInstance reports whether there is an instance that may be running.
func (a *State) HasInstance() bool { return a.Instance.Key.Allocation != 0 }

// waitsForOld reports whether the next instance has to wait until the previous one has stopped.
func (a *State) waitsForOld() bool { return a.Replacing && len(a.Old) > 0 }

// Key returns the driver key for the current run.
func (a *State) Key() driver.Key {
	return driver.Key{Allocation: a.ID, Restarts: a.Status.Restarts, Part: a.Part, Of: a.Of}
}

// retire moves the current instance, if any, to the list of old instances.
func (a *State) retire() {
	if a.HasInstance() {
		a.Old = append(slices.Clip(a.Old), a.Instance)
		a.Instance = driver.Handle{}
	}
	a.Failures = 0
}

// setStatus applies a change to the status and, if anything changed, increments Seq so that the runner reports it. All
// status updates must go through this method.
func (a *State) setStatus(change func(*model.AllocationStatus)) {
	old, s := a.Status, &a.Status
	change(s)
	s.Message = a.Kills.appendTo(s.Message)
	s.Health = model.HealthOf(s.Phase, s.Health)
	s.Routing = model.RoutingOf(s.Phase, s.Routing)
	sameRun := s.Phase == api.PhaseRunning && s.Restarts == old.Restarts
	healthyEarlier := a.WasHealthy && sameRun
	a.WasHealthy = s.Health == api.HealthHealthy || healthyEarlier
	if *s != old {
		s.Seq++
	}
}

// SameSlot reports whether both allocations belong to the same slot of the same task.
func (a *State) SameSlot(o *State) bool {
	return o.Job == a.Job && o.Task == a.Task && o.Slot == a.Slot
}

// StartedRuns returns an exclusive upper bound on the run numbers that have started, or 0 if the bound is not known
// yet. See driver.Key.Run.
func (a *State) StartedRuns() uint64 {
	switch {
	case a.Stage == StageUnknown:
		return 0
	case a.HasInstance(), a.Ended(), a.Stage == StageCleanup:
		return a.Key().Run() + 1
	}
	return a.Key().Run()
}

// EverStarted reports whether the instance or one of its hooks has run, and may therefore have written data.
func (a *State) EverStarted() bool {
	return a.Status.StartedAt != 0 || slices.ContainsFunc(a.Hooks, func(h State) bool {
		return h.Status.StartedAt != 0
	})
}

// NeedsServer returns why the allocation must not start before the node has reached a server, or "" if it may.
func (a *State) NeedsServer(p *Policy) reason.Plain {
	switch {
	case p == nil:
		return reason.AwaitingJob
	case p.needsServer == "" && a.Status.StartedAt == 0:
		return reason.OfflineNew
	}
	return p.needsServer
}
