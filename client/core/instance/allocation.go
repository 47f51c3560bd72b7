package instance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

// Allocation holds the current State of an allocation or hook. Its methods only read, so Step is the only way to change
// it. Callers must not modify the slices that they get. It is not safe for concurrent use.
type Allocation struct{ s State }

// Restore returns an allocation that was saved before the agent restarted. Its instances don't count as running until
// their driver has listed them.
func Restore(saved State) *Allocation {
	a := &Allocation{saved}
	a.s.Hooks = slices.Clone(saved.Hooks)
	a.s.markUnknown()
	return a
}

// ScheduleChecks is the event that asks for the checks that are due. They count as in flight until Probed.
type ScheduleChecks struct{}

// Probes is the answer to ScheduleChecks.
type Probes struct {
	Due  []int     // indexes of Policy.Checks
	Next time.Time // when to ask again; zero if nothing can become due until the next event
}

// Step applies an event to the allocation. The policy p is nil until the job spec arrives. The result is zero unless
// the event is ScheduleChecks.
func Step(a *Allocation, event Event, p *Policy, now time.Time) (probes Probes) {
	switch e := event.(type) {
	case ScheduleChecks:
		probes.Due, probes.Next = a.s.dueChecks(p, now)
	case record:
		e.record(&a.s, p, now)
	default:
		a.s.step(event, p, now)
	}
	return probes
}

// State returns a copy of the current state, which later events don't affect.
func (a *Allocation) State() State {
	s := a.s
	s.Hooks = slices.Clone(s.Hooks)
	return s
}

// ChangedSince reports whether the allocation differs from an earlier state in a way that is worth saving.
func (a *Allocation) ChangedSince(before *State) bool {
	return a.s.Status.Seq != before.Status.Seq || a.s.Stage != before.Stage || a.s.StopReason != before.StopReason ||
		!sameHooks(a.s.Hooks, before.Hooks)
}

// Hooks returns copies of the allocation's sidecars and hooks.
func (a *Allocation) Hooks() (hooks []*Allocation) {
	for i := range a.s.Hooks {
		hooks = append(hooks, &Allocation{a.s.Hooks[i]})
	}
	return hooks
}

// Containers returns the allocation itself, followed by its Hooks.
func (a *Allocation) Containers() []*Allocation { return append([]*Allocation{a}, a.Hooks()...) }

// Hook returns a copy of the hook with the given name and run, or nil if there is none.
func (a *Allocation) Hook(name string, run uint32) *Allocation {
	if h := a.s.Hook(name, run); h != nil {
		return &Allocation{*h}
	}
	return nil
}

// The methods below return the State's field of the same name.

func (a *Allocation) ID() api.ID                     { return a.s.ID }
func (a *Allocation) Job() string                    { return a.s.Job }
func (a *Allocation) Task() string                   { return a.s.Task }
func (a *Allocation) Slot() uint32                   { return a.s.Slot }
func (a *Allocation) Version() uint64                { return a.s.Version }
func (a *Allocation) Driver() string                 { return a.s.Driver }
func (a *Allocation) Ports() []api.PortBinding       { return a.s.Ports }
func (a *Allocation) Devices() []api.DeviceClaim     { return a.s.Devices }
func (a *Allocation) TokenIndex() uint64             { return a.s.TokenIndex }
func (a *Allocation) Moved() bool                    { return a.s.Moved }
func (a *Allocation) Part() string                   { return a.s.Part }
func (a *Allocation) MainRun() uint32                { return a.s.Of }
func (a *Allocation) Stage() Stage                   { return a.s.Stage }
func (a *Allocation) Status() model.AllocationStatus { return a.s.Status }
func (a *Allocation) Instance() driver.Handle        { return a.s.Instance }
func (a *Allocation) Old() []driver.Handle           { return a.s.Old }
func (a *Allocation) Outage() Outage                 { return a.s.Outage }
func (a *Allocation) StopReason() api.Reason         { return a.s.StopReason }
func (a *Allocation) Replacing() bool                { return a.s.Replacing }
func (a *Allocation) StopAt() time.Time              { return a.s.StopAt }
func (a *Allocation) CountAt() time.Time             { return a.s.CountAt }
func (a *Allocation) Failures() int                  { return a.s.Failures }
func (a *Allocation) Acked() uint64                  { return a.s.Acked }
func (a *Allocation) Busy() Op                       { return a.s.Busy }
func (a *Allocation) Queued() bool                   { return a.s.Queued }
func (a *Allocation) Counting() bool                 { return a.s.Counting }
func (a *Allocation) Announced() bool                { return a.s.Announced }
func (a *Allocation) Refusals() uint32               { return a.s.Refusals }
func (a *Allocation) SightAt() time.Time             { return a.s.SightAt }
func (a *Allocation) Wake() time.Time                { return a.s.Wake }

// The methods below call the State's method of the same name.

func (a *Allocation) AwaitsDriver() bool                        { return a.s.AwaitsDriver() }
func (a *Allocation) CheckStatuses(p *Policy) []api.CheckStatus { return a.s.CheckStatuses(p) }
func (a *Allocation) Deadline(p *Policy) time.Time              { return a.s.Deadline(p) }
func (a *Allocation) DisconnectDeadline(p *Policy) time.Time    { return a.s.DisconnectDeadline(p) }
func (a *Allocation) Draining(now time.Time) bool               { return a.s.Draining(now) }
func (a *Allocation) Ended() bool                               { return a.s.Ended() }
func (a *Allocation) EverStarted() bool                         { return a.s.EverStarted() }
func (a *Allocation) HasInstance() bool                         { return a.s.HasInstance() }
func (a *Allocation) HookReason(r api.Reason) api.Reason        { return a.s.HookReason(r) }
func (a *Allocation) HookStatuses(p *Policy) []api.PartStatus   { return a.s.HookStatuses(p) }
func (a *Allocation) IsCleanedUp() bool                         { return a.s.IsCleanedUp() }
func (a *Allocation) IsOrphan() bool                            { return a.s.IsOrphan() }
func (a *Allocation) Key() driver.Key                           { return a.s.Key() }
func (a *Allocation) NeedsServer(p *Policy) reason.Plain        { return a.s.NeedsServer(p) }
func (a *Allocation) Ref() Ref                                  { return a.s.Ref() }
func (a *Allocation) ReloadedVersion() uint64                   { return a.s.ReloadedVersion() }
func (a *Allocation) Report() model.AllocationStatus            { return a.s.Report() }
func (a *Allocation) SameSlot(o *Allocation) bool               { return a.s.SameSlot(&o.s) }
func (a *Allocation) Settled() bool                             { return a.s.Settled() }
func (a *Allocation) StartedRuns() uint64                       { return a.s.StartedRuns() }

func (a *Allocation) NextCall(m *Allocation, p *Policy, now time.Time, mayStart bool) (do Op, wake time.Time) {
	return a.s.NextCall(&m.s, p, now, mayStart)
}

func (a *Allocation) OnOldAddress(p *Policy, address string) bool {
	return a.s.OnOldAddress(p, address)
}
