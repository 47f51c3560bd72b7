package instance

import (
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// record is an event that says nothing about how the program is doing, so its health is not judged again. It is a
// decision of the servers, or a note of what the runner knows or does.
type record interface {
	record(a *State, p *Policy, now time.Time)
}

// Directed is the servers' answer to the node's inventory.
type Directed struct {
	Directive model.Directive
}

func (e Directed) record(a *State, p *Policy, now time.Time) {
	*a = applyDirective(*a, e.Directive, p, now)
}

// Acknowledged has the latest Status.Seq that the servers have, or 0 if they may have lost it.
type Acknowledged struct{ Seq uint64 }

func (e Acknowledged) record(a *State, _ *Policy, _ time.Time) { a.Acked = e.Seq }

// Disconnected says since when the node has been without servers. The zero time means that it is connected.
type Disconnected struct{ Since time.Time }

func (e Disconnected) record(a *State, _ *Policy, _ time.Time) { a.Disconnected = e.Since }

// TaskFound has the names from the job spec. Sharing its strings saves memory.
type TaskFound struct{ Job, Task, Driver string }

func (e TaskFound) record(a *State, _ *Policy, _ time.Time) {
	a.Job = e.Job
	a.Task = e.Task
	a.Driver = e.Driver
}

// Listed has the instances that a driver has found. A zero Allocation is rebuilt from their labels.
type Listed struct {
	Driver string
	Found  []driver.Instance
	Policy func() *Policy // a function, because the job may only be known from the labels
}

func (e Listed) record(a *State, _ *Policy, now time.Time) {
	a.reattach(e.Driver, e.Found, e.Policy, now)
}

// Abandoned fails an allocation that no driver can reach.
type Abandoned struct{ Reason api.Reason }

func (e Abandoned) record(a *State, _ *Policy, _ time.Time) { a.abandon(e.Reason) }

// SyncHooks starts and stops hooks. It must follow every change. Poststop hooks only start if MayStart is set.
type SyncHooks struct{ MayStart bool }

func (e SyncHooks) record(a *State, p *Policy, now time.Time) { a.syncHooks(p, now, e.MayStart) }

// EngineSeen says whether the allocation's engine is down, and whether the disk is to blame.
type EngineSeen struct{ Down, DiskStalled bool }

func (e EngineSeen) record(a *State, _ *Policy, _ time.Time) {
	a.setEngineDown(e.Down)
	a.DiskStalled = a.Outage != OutageNone && e.DiskStalled
}

// Calling names the driver call that is in flight for a container, or OpNone once it has returned.
type Calling struct {
	Ref Ref
	Op  Op
}

func (e Calling) record(a *State, _ *Policy, _ time.Time) {
	if m := a.container(e.Ref); m != nil {
		m.Busy = e.Op
	}
}

// Queued means that a concurrency limit holds back a container's next call.
type Queued struct{ Ref Ref }

func (e Queued) record(a *State, _ *Policy, _ time.Time) {
	if m := a.container(e.Ref); m != nil {
		m.Queued = true
	}
}

// Dequeued undoes Queued for all containers.
type Dequeued struct{}

func (Dequeued) record(a *State, _ *Policy, _ time.Time) {
	a.Queued = false
	for i := range a.Hooks {
		a.Hooks[i].Queued = false
	}
}

// Counting means that a connection count is in flight. Counted follows.
type Counting struct{}

func (Counting) record(a *State, _ *Policy, _ time.Time) { a.Counting = true }

// Sighting means that the runner is looking for the instance, and says when it will look again.
type Sighting struct{ Next time.Time }

func (e Sighting) record(a *State, _ *Policy, _ time.Time) { a.SightAt = e.Next }

// Announced means that the runner has logged whether the allocation starts without a server.
type Announced struct{}

func (Announced) record(a *State, _ *Policy, _ time.Time) { a.Announced = true }

// TimerSet says when the next Tick is due. The zero time means that none is.
type TimerSet struct{ At time.Time }

func (e TimerSet) record(a *State, _ *Policy, _ time.Time) { a.Wake = e.At }

// container returns the allocation itself or one of its hooks, or nil if the hook no longer exists.
func (a *State) container(ref Ref) *State {
	if ref.Part == "" {
		return a
	}
	return a.Hook(ref.Part, ref.Of)
}
