package client

import (
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
)

// stage is the state of an allocation on this node. It is more detailed than api.Phase, which is reported to the
// servers.
type stage uint8

const (
	stagePending  stage = iota // No instance is running. The next one starts at the time in allocation.Due.
	stageStarting              // the driver is starting an instance
	stageRunning               // an instance is running, as far as the client knows
	// The instance has exited, but the client needs the job spec to decide whether to restart it.
	stageExited
	stageStopping // the instance is stopping or needs to be stopped
	stageTerminal // The allocation has finished, although old instances may still need to be removed.
	// The allocation was restored after an agent restart, and the driver has not confirmed its state yet.
	stageUnknown
	stageCleanup // The main instance has exited, but its sidecars and poststop hooks have not finished.
)

// op is a call to a driver. Each allocation and each hook has at most one call in flight.
type op uint8

const (
	opNone   op = iota
	opStart     // start the instance identified by (ID, Status.Restarts)
	opStop      // stop Instance
	opRemove    // remove Old[0], stopping it first if necessary
)

// allocation is the client-side state of an allocation. It has value semantics: the step function takes the current
// state and returns an updated copy. The current state is owned by the runner goroutine.
type allocation struct {
	ID api.ID
	assigned

	Stage  stage
	Status api.AllocationStatus // the latest status, which may not have been reported yet
	// Instance is the current instance, or the zero value if there is none. The instance may have exited without the
	// client having noticed.
	Instance       driver.Handle
	StartedVersion uint64          // the job version of the current or latest instance
	Old            []driver.Handle // previous instances that have not been removed yet
	Exit           *driver.Exit    // set if the instance exited before the driver's Start returned

	// ImageVolumesOf is the allocation after which this one's image volumes are named. It is set at the first start.
	ImageVolumesOf api.ID `json:",omitempty"`

	Tracker    restartTracker
	Kills      killReport `json:",omitzero"`
	StopReason api.Reason // why the allocation is being stopped; "" if it should keep running
	// Outcome holds the failure that triggered the stop (in stageStopping) or the final result (in stageCleanup).
	Outcome *outcome
	// Replacing is true while a running instance is being restarted. The new instance does not start until all old
	// instances have been removed.
	Replacing bool
	// WasHealthy is set if the current instance has ever been healthy, and may therefore be receiving traffic.
	WasHealthy bool `json:",omitempty"`

	Due      time.Time // when to start (stagePending) or stop (stageStopping)
	StopAt   time.Time `json:",omitzero"` // end of the shutdown delay or connection drain; zero if there is none
	CountAt  time.Time `json:",omitzero"` // time of the next connection count; zero if not draining
	RemoveAt time.Time // when to retry removing Old[0]
	// OrphanDeadline is when the instance will be stopped. It is only set if the servers have no record of the
	// allocation.
	OrphanDeadline time.Time
	Failures       int // number of consecutive failed stop or remove calls

	Acked     uint64       // the latest Status.Seq that the servers have acknowledged
	Hooks     []allocation `json:",omitempty"` // sidecars, prestarts and poststops; see hooks.go
	transient `json:"-"`
}

// assigned holds the fields that are set by the servers. Hooks inherit most of them from the main
// allocation.
type assigned struct {
	Job     string
	Task    string
	Slot    uint32
	Version uint64 // the latest assigned job version
	Driver  string // "" until the job specification arrives
	Ports   []api.PortBinding
	Devices []api.DeviceClaim `json:",omitempty"`
	// Moved is set if the allocation replaces an instance that is migrating off another node.
	Moved bool `json:",omitempty"`
	// HadVolumes lists the volumes that existed when the allocation was assigned; see api.Assignment.
	HadVolumes []string `json:",omitempty"`

	// Previous lists the slot's previous allocations on other nodes, from which sticky data is fetched.
	Previous  []api.PreviousAllocation `json:",omitempty"`
	DataNote  api.Reason               `json:",omitempty"` // result of the data migration, shown in the status
	DataTaken bool                     `json:",omitempty"` // another node has fetched this allocation's data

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
	Failure api.Failure // stageStopping only
	Message api.Reason
}

// transient contains the fields that are not preserved when the agent restarts.
type transient struct {
	busy     op   // the driver call in flight
	queued   bool // queued is true while a driver call is held back by the concurrency limit.
	counting bool // a connection count is in flight
	// health tracks the current instance's health checks. It is nil if there are none. A healthTracker is never
	// modified in place.
	health       *healthTracker
	wake         time.Time // when the runner's timer for this allocation fires; zero if not set
	disconnected time.Time // when the node lost its connection to the servers; zero while it is connected
	data         dataState
	reload       reloadState
}

// nextCall returns the next driver call to make for m, which is either a itself or one of its hooks. If no call is due,
// it returns the time at which to ask again. A zero time means that the caller should wait for an event.
func (a *allocation) nextCall(m *allocation, p *policy, now time.Time, mayStart bool) (do op, wake time.Time) {
	if m == a {
		return a.next(now, mayStart && !a.waitsForHooks(p), true)
	}
	return m.next(now, mayStart, !a.mustKeepHook(m))
}

// next is nextCall for a single container. The mayStart and mayRemove flags restrict which calls it can return.
func (a *allocation) next(now time.Time, mayStart, mayRemove bool) (do op, wake time.Time) {
	if a.busy != opNone || a.Stage == stageUnknown {
		return opNone, a.OrphanDeadline
	}
	wake = a.OrphanDeadline
	if a.Stage == stageStopping && a.hasInstance() {
		if !now.Before(a.Due) {
			return opStop, time.Time{}
		}
		wake = api.Earliest(wake, a.Due)
	}
	if len(a.Old) > 0 && mayRemove {
		if !now.Before(a.RemoveAt) {
			return opRemove, time.Time{}
		}
		wake = api.Earliest(wake, a.RemoveAt)
	}
	if a.Stage == stagePending && mayStart && !a.waitsForOld() {
		if !now.Before(a.Due) {
			return opStart, time.Time{}
		}
		wake = api.Earliest(wake, a.Due)
	}
	return opNone, wake
}

// hasInstance reports whether there is an instance that may be running.
func (a *allocation) hasInstance() bool { return a.Instance.Key.Allocation != 0 }

// waitsForOld reports whether the next instance has to wait until the previous one has stopped.
func (a *allocation) waitsForOld() bool { return a.Replacing && len(a.Old) > 0 }

// key returns the driver key for the current run.
func (a *allocation) key() driver.Key {
	return driver.Key{Allocation: a.ID, Restarts: a.Status.Restarts, Part: a.Part, Of: a.Of}
}

// retire moves the current instance, if any, to the list of old instances.
func (a *allocation) retire() {
	if a.hasInstance() {
		a.Old = append(slices.Clip(a.Old), a.Instance)
		a.Instance = driver.Handle{}
	}
	a.Failures = 0
}

// setStatus applies a change to the status and, if anything changed, increments Seq so that the runner reports it. All
// status updates must go through this method.
func (a *allocation) setStatus(change func(*api.AllocationStatus)) {
	s := a.Status
	change(&s)
	s.Message = a.Kills.appendTo(s.Message)
	s.Health = api.HealthOf(s.Phase, s.Health)
	s.Routing = api.RoutingOf(s.Phase, s.Routing)
	sameRun := s.Phase == api.PhaseRunning && s.Restarts == a.Status.Restarts
	a.WasHealthy = s.Health == api.HealthHealthy || a.WasHealthy && sameRun
	if s != a.Status {
		s.Seq++
		a.Status = s
	}
}
