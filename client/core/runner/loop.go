package runner

import (
	"context"
	"iter"
	"maps"
	"sync"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/core/state"
	"cube/internal/model"
)

// Loop is the state of the goroutine that owns all allocations. Code only gets it as an argument, on that goroutine,
// and must neither keep it nor block. A function that takes it can therefore use its own state without locks.
type Loop struct {
	*shared
	ops sync.WaitGroup // tracks the goroutines of Go

	allocs  map[api.ID]*instance.Allocation
	specs   map[state.SpecKey]*spec // only setSpec changes it
	drivers map[string]*managedDriver
	text    model.IDText
	dirty   []api.ID  // allocations that may need a driver call; see advanceAll
	timers  timerHeap // when to check allocations again

	// The latest lookup in specs. After an event, the runner and its features ask for the same job dozens of times.
	lastKey  state.SpecKey
	lastSpec *spec

	cancels  map[instance.Ref]context.CancelFunc // cancels in-flight starts
	tooLarge map[slotVersion]bool                // what has found no room since a disk became low; see blame

	// registered is set once the node has registered since agent startup. See mayStart.
	registered bool
	refused    bool      // a server has rejected the node, which may be a clone of another
	offlineAt  time.Time // when the wait for a server is over
	closing    bool      // set during shutdown to prevent new instances from starting
	pending    pendingStops
	ended      []api.ID                 // terminal allocations that are kept for their logs and data, oldest first
	unsaved    state.Changes            // changes not yet handed to the saver
	watchers   map[api.ID]chan struct{} // each channel is closed when its allocation changes
}

// Go runs f in a goroutine that the runner waits for before it exits. Give f's parameter the name of the Loop, so that
// f can't reach the Loop by accident. Pass it values or an instance.State, never an instance.Allocation.
func (r *Loop) Go(f func(*Handle)) { r.ops.Go(func() { f(&Handle{r.shared}) }) }

// Context returns the context for work that Go starts. It is canceled when the runner stops.
func (r *Loop) Context() context.Context { return r.calls }

// Allocation returns the allocation with the given ID, or nil.
func (r *Loop) Allocation(id api.ID) *instance.Allocation { return r.allocs[id] }

// Allocations returns all allocations in no particular order, including the ended ones that are still kept.
func (r *Loop) Allocations() iter.Seq[*instance.Allocation] { return maps.Values(r.allocs) }

// FormatID returns an allocation's ID as users see it.
func (r *Loop) FormatID(id api.ID) string { return r.text.Format(id) }

// Registered reports whether the node has registered since the agent started.
func (r *Loop) Registered() bool { return r.registered }

// Closing reports whether the agent is shutting down.
func (r *Loop) Closing() bool { return r.closing }

// run handles posted functions and timers until ctx is done. If Config.Dev is set, it then stops and removes all
// instances. It waits for in-flight driver calls before returning.
func (r *Loop) run(ctx context.Context) {
	defer close(r.done)
	calls, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.calls = calls
	r.offlineAt = time.Now().Add(ServerWait)
	defer r.ops.Wait()
	defer cancel()
	var giveUp <-chan time.Time
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	stop := ctx.Done()
	for {
		r.advanceAll()
		r.flush()
		if r.closing && !r.awaitsCleanup() {
			return
		}
		timer.Reset(r.timers.wait(time.Now()))
		select {
		case <-r.mail.wake:
			for _, f := range r.mail.take() {
				f(r)
				r.advanceAll()
			}
		case <-timer.C:
			r.fireTimers()
		case <-stop:
			stop = nil
			giveUp = time.After(r.close())
		case <-giveUp:
			r.cfg.Log.Error("failed to stop all instances in time: some may still be running")
			return
		}
	}
}

// Step applies an event to an allocation, and saves and reports the result.
func (r *Loop) Step(a *instance.Allocation, event instance.Event) {
	seq, p, now := a.Status().Seq, r.Policy(a), time.Now()
	instance.Step(a, event, p, now)
	r.changedAt(a, seq, p, now)
}

// StepIfChanged is like Step, but only saves and reports the allocation if it changed. It is meant for frequent
// events that are usually no-ops.
func (r *Loop) StepIfChanged(a *instance.Allocation, event instance.Event) {
	before := a.State()
	p, now := r.Policy(a), time.Now()
	instance.Step(a, event, p, now)
	if !a.ChangedSince(&before) {
		r.MarkDirty(a)
		return
	}
	r.changedAt(a, before.Status.Seq, p, now)
}

// note applies a record that needs neither the policy nor the time. It doesn't save or report the allocation.
func note(a *instance.Allocation, record instance.Event) { instance.Step(a, record, nil, time.Time{}) }

// Send applies an event to an allocation or to one of its hooks. Events for removed allocations are ignored.
func (r *Loop) Send(to instance.Ref, event instance.Event) {
	a := r.allocs[to.ID]
	if a == nil {
		return
	}
	if to.Part != "" {
		event = instance.HookEvent{Ref: to, Event: event}
	}
	r.Step(a, event)
}

// find returns the allocation or hook identified by ref, or nil if it no longer exists. A hook is a copy, which is
// only current until the next event.
func (r *Loop) find(ref instance.Ref) *instance.Allocation {
	a := r.allocs[ref.ID]
	if a == nil || ref.Part == "" {
		return a
	}
	return a.Hook(ref.Part, ref.Of)
}

// changed must be called after every change to an allocation. It updates the hooks, reports and saves the new state,
// and notifies watchers. seq is the Status.Seq from before the change.
func (r *Loop) changed(a *instance.Allocation, seq uint64) {
	r.changedAt(a, seq, r.Policy(a), time.Now())
}

// changedAt is like changed, for callers that already have the policy and the time.
func (r *Loop) changedAt(a *instance.Allocation, seq uint64, p *instance.Policy, now time.Time) {
	instance.Step(a, instance.SyncHooks{MayStart: !r.closing}, p, now)
	d := r.drivers[a.Driver()]
	down := d != nil && d.down.Load()
	engineStateKnown := d == nil || d.listed || down
	if engineStateKnown || a.Ended() {
		note(a, instance.EngineSeen{Down: down, DiskStalled: down && d.diskStalled})
	}
	if a.Status().Seq != seq {
		r.cfg.Outbox.Put(a.Report(), now)
	}
	r.cancelObsolete(a)
	for _, h := range a.Hooks() {
		r.cancelObsolete(h)
	}
	r.NotifyWatchers(a.ID())
	for _, f := range r.features {
		if f.Changed != nil {
			f.Changed(r, a)
		}
	}
	if a.Ended() {
		delete(r.pending.allocs, a.ID())
		r.reportReady()
	}
	r.saveAllocation(a)
	r.MarkDirty(a)
}

// Watch returns a channel that is closed at the next change to an allocation, which need not exist yet.
func (r *Loop) Watch(id api.ID) <-chan struct{} {
	if r.watchers[id] == nil {
		r.watchers[id] = make(chan struct{})
	}
	return r.watchers[id]
}

// NotifyWatchers wakes all goroutines that are waiting for a change to the allocation.
func (r *Loop) NotifyWatchers(id api.ID) {
	if w := r.watchers[id]; w != nil {
		close(w)
		delete(r.watchers, id)
	}
}

// close initiates shutdown. If Config.Dev is set, it tells all instances to stop and returns the maximum time to wait
// for them.
func (r *Loop) close() time.Duration {
	r.closing = true
	if !r.cfg.Dev {
		return 0
	}
	const margin = 15 * time.Second // Give the drivers extra time to kill and remove instances on a busy machine.
	longest := time.Duration(0)
	for _, a := range r.allocs {
		_, timeout := r.killSettings(a)
		if len(a.Hooks()) > 0 {
			timeout *= 2 // Sidecars only begin stopping after the main instance has exited, so allow twice as long.
		}
		longest = max(longest, timeout)
		r.Step(a, instance.Stop{Reason: reason.AgentStopped.New()})
	}
	return longest + margin
}

// awaitsCleanup reports whether a closing runner still has instances to stop or remove. Only Config.Dev asks for that.
func (r *Loop) awaitsCleanup() bool { return r.cfg.Dev && !r.idle() }

// idle reports whether all instances have terminated and been removed.
func (r *Loop) idle() bool {
	for _, a := range r.allocs {
		if !a.Ended() || !a.IsCleanedUp() {
			return false
		}
	}
	return true
}
