package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
)

// runner owns all allocations on the node. A single goroutine (see run) applies events, decides what to do next and
// issues driver calls. Each call runs in its own goroutine and posts the result back, so a hung call only blocks its
// own allocation.
//
// Other goroutines access the runner by calling post or postAndWait. The runner goroutine never blocks on I/O.
type runner struct {
	c    *Client
	log  hclog.Logger
	out  *outbox
	save *saver // nil if the client has no data directory
	mail mailbox
	done chan struct{}  // done is closed when the runner goroutine exits.
	ops  sync.WaitGroup // tracks in-flight driver calls and file operations

	// The fields below are only accessed from the runner goroutine.

	allocs     map[api.ID]*allocation
	specs      map[specKey]*spec
	inputs     map[api.ID]*inputState
	consoles   map[api.ID]*console
	drivers    map[string]*managedDriver
	text       api.IDText
	dirty      []api.ID  // allocations that may need a driver call; see advanceAll
	timers     timerHeap // when to check allocations again
	migrations gate      // limits concurrent data migrations from other nodes
	probing    int       // number of probes in flight
	probeQueue []probeRequest

	calls   context.Context                    // parent context for driver calls and watches
	cancels map[instanceRef]context.CancelFunc // cancels in-flight starts and data migrations
	// registered is set once the node has registered since agent startup. No instances are started until then.
	registered bool
	closing    bool // set during shutdown to prevent new instances from starting
	pending    pendingStops
	ended      []api.ID                 // terminal allocations that are kept for their logs and data, oldest first
	unsaved    stateChanges             // changes not yet handed to the saver
	watchers   map[api.ID]chan struct{} // each channel is closed when its allocation changes
}

func newRunner(c *Client, out *outbox, save *saver) *runner {
	return &runner{
		c: c, log: c.log, out: out, save: save, mail: mailbox{wake: make(chan struct{}, 1)}, done: make(chan struct{}),
		allocs: map[api.ID]*allocation{}, specs: map[specKey]*spec{}, drivers: map[string]*managedDriver{},
		migrations: gate{limit: maxTransfers}, cancels: map[instanceRef]context.CancelFunc{},
		pending: pendingStops{allocs: map[api.ID]struct{}{}}, watchers: map[api.ID]chan struct{}{},
		inputs: map[api.ID]*inputState{}, consoles: map[api.ID]*console{},
	}
}

// post queues f to run on the runner goroutine and returns immediately. Functions run in the order they were posted.
func (r *runner) post(f func()) { r.mail.put(f) }

// postAndWait runs f on the runner goroutine and waits for it to return. If it returns an error, f has not run and
// never will, so f may write to the caller's variables.
func (r *runner) postAndWait(ctx context.Context, f func()) (err error) {
	var decided atomic.Bool // set by whichever comes first: f starts, or the caller gives up
	called := make(chan struct{})
	r.post(func() {
		if !decided.Swap(true) {
			f()
			close(called)
		}
	})
	select {
	case <-called:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-r.done:
		err = api.Errorf(api.CodeUnavailable, "the client has shut down")
	}
	if !decided.Swap(true) {
		return err
	}
	<-called
	return nil
}

// run handles posted functions and timers until ctx is done. If Config.Dev is set, it then stops and removes all
// instances. It waits for in-flight driver calls before returning.
func (r *runner) run(ctx context.Context) {
	defer close(r.done)
	calls, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.calls = calls
	defer r.ops.Wait()
	defer cancel()
	var giveUp <-chan time.Time
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	stop := ctx.Done()
	for {
		r.advanceAll()
		r.flush()
		if r.closing && (!r.c.cfg.Dev || r.idle()) {
			return
		}
		timer.Reset(r.timers.wait(time.Now()))
		select {
		case <-r.mail.wake:
			for _, f := range r.mail.take() {
				f()
				r.advanceAll()
			}
		case <-timer.C:
			r.fireTimers()
		case <-stop:
			stop = nil
			giveUp = time.After(r.close())
		case <-giveUp:
			r.log.Error("failed to stop all instances in time: some may still be running")
			return
		}
	}
}

// handle applies an event to an allocation.
func (r *runner) handle(a *allocation, event any) {
	seq, p, now := a.Status.Seq, r.policy(a), time.Now()
	*a = step(*a, event, p, now)
	r.changedAt(a, seq, p, now)
}

// handleIfChanged is like handle, but only saves and reports the allocation if it changed. It is meant for frequent
// events that are usually no-ops.
func (r *runner) handleIfChanged(a *allocation, event any) {
	seq, stage, reason, hooks := a.Status.Seq, a.Stage, a.StopReason, a.Hooks
	p, now := r.policy(a), time.Now()
	*a = step(*a, event, p, now)
	if a.Status.Seq == seq && a.Stage == stage && a.StopReason == reason && sameHooks(a.Hooks, hooks) {
		r.markDirty(a)
		return
	}
	r.changedAt(a, seq, p, now)
}

// send applies an event to an allocation or to one of its hooks. Events for removed allocations are ignored.
func (r *runner) send(to instanceRef, event any) {
	a := r.allocs[to.ID]
	switch {
	case a == nil:
	case to.Part == "":
		r.handle(a, event)
	default:
		r.handle(a, evHook{Ref: to, Event: event})
	}
}

// find returns the allocation or hook identified by ref, or nil if it no longer exists. Hook pointers are only valid
// until the next event.
func (r *runner) find(ref instanceRef) *allocation {
	a := r.allocs[ref.ID]
	if a == nil || ref.Part == "" {
		return a
	}
	return a.hook(ref.Part, ref.Of)
}

// changed must be called after every change to an allocation. It updates the hooks, reports and saves the new state,
// and notifies watchers. seq is the Status.Seq from before the change.
func (r *runner) changed(a *allocation, seq uint64) { r.changedAt(a, seq, r.policy(a), time.Now()) }

// changedAt is like changed, for callers that already have the policy and the time.
func (r *runner) changedAt(a *allocation, seq uint64, p *policy, now time.Time) {
	a.syncHooks(p, now, !r.closing)
	if a.Status.Seq != seq {
		r.out.put(a.Status, now)
	}
	r.cancelObsolete(a)
	for i := range a.Hooks {
		r.cancelObsolete(&a.Hooks[i])
	}
	r.notifyWatchers(a.ID)
	r.shipLogs(a)
	if a.Stage == stageTerminal {
		delete(r.pending.allocs, a.ID)
		r.reportReady()
	}
	r.saveAllocation(a)
	r.markDirty(a)
}

// notifyWatchers wakes all goroutines that are waiting for a change to the allocation.
func (r *runner) notifyWatchers(id api.ID) {
	if w := r.watchers[id]; w != nil {
		close(w)
		delete(r.watchers, id)
	}
}
