package runner

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/driver"
	"cube/internal/lib/background"
	"cube/internal/model"
)

// MarkDirty makes the runner advance the allocation once the current function has returned.
func (r *Loop) MarkDirty(a *instance.Allocation) { r.dirty = append(r.dirty, a.ID()) }

// advanceAll issues pending driver calls for all dirty allocations. It loops until none are dirty, since a call may
// dirty its allocation again. The run loop calls advanceAll after each posted function.
func (r *Loop) advanceAll() {
	for len(r.dirty) > 0 || r.wakeQueued() {
		for i := 0; i < len(r.dirty); i++ { // The list can grow while we iterate.
			if i+1 < len(r.dirty) && r.dirty[i+1] == r.dirty[i] {
				continue // Advance an allocation only once for several events in a row.
			}
			if a := r.allocs[r.dirty[i]]; a != nil {
				r.advance(a)
				r.retain(a)
			}
		}
		r.dirty = r.dirty[:0]
	}
}

// advance issues any driver calls that are due for the allocation and its hooks, then sets a timer for future calls.
func (r *Loop) advance(a *instance.Allocation) {
	now := time.Now()
	p := r.Policy(a)
	probes := instance.Step(a, instance.ScheduleChecks{}, p, now)
	for _, check := range probes.Due {
		for _, f := range r.features {
			if f.CheckDue != nil {
				f.CheckDue(r, a, check)
			}
		}
	}
	r.WakeAt(a, probes.Next)
	r.WakeAt(a, a.Deadline(p))
	r.advanceDrain(a, now)
	for _, f := range r.features {
		if f.Advance != nil {
			f.Advance(r, a, p, now)
		}
	}
	r.advanceOutage(a, now)
	r.advanceOffline(a, p, now)
	mayStart := r.mayStart(a) && r.featuresAllowStart(a)
	if mayStart && len(a.Ports()) > 0 && a.OnOldAddress(p, r.cfg.Node.Describe().PortAddress()) {
		r.Step(a, instance.AddressChanged{To: r.cfg.Node.Describe().PortAddress()})
		return
	}
	if r.call(a, a, p, now, mayStart) {
		return
	}
	for _, h := range a.Hooks() {
		r.WakeAt(a, h.Deadline(p.Hook(h.Part())))
		if r.call(a, h, p, now, mayStart) {
			return
		}
	}
}

// call starts the next driver call for m, which is either the allocation itself or one of its hooks. It returns true if
// the allocation may have changed. In that case, the allocation has been marked dirty, and any copies of its hooks
// are out of date.
func (r *Loop) call(a, m *instance.Allocation, p *instance.Policy, now time.Time, mayStart bool) (changed bool) {
	do, wake := a.NextCall(m, p, now, mayStart)
	if do == instance.OpNone {
		r.WakeAt(a, wake)
		return false
	}
	mustKill := r.mustKill(a)
	if mustKill && do == instance.OpStart && a.StopReason() != "" { // It would wait for its poststop hook forever.
		r.failCall(m, do, errors.New("the lease of its volume has ended"))
		return true
	}
	if pause := r.PauseOf(a); pause != nil {
		if do == instance.OpStop {
			pause.Interrupt()
		}
		if !mustKill || do == instance.OpStart {
			return false
		}
	}
	if do == instance.OpStart {
		if r.awaitsOrphan(a) || r.awaitsPredecessor(a) {
			r.WakeAt(a, now.Add(predecessorPoll))
			return false
		}
		if port := r.portOfOrphan(a); port != 0 {
			r.yieldPort(a, port)
			return true
		}
	}
	d := r.drivers[a.Driver()]
	if d == nil {
		r.failCall(m, do, fmt.Errorf("driver %q is not enabled on this node", a.Driver()))
		return true
	}
	if !enter(d.gate(do), a, m) {
		return false // the gate is full, so m has been queued
	}
	switch do {
	case instance.OpStart:
		r.start(m, d)
	case instance.OpStop:
		r.stop(m, d)
	case instance.OpRemove:
		r.remove(m, d)
	}
	r.MarkDirty(a)
	return true
}

// failCall fails a call that can't be made.
func (r *Loop) failCall(a *instance.Allocation, do instance.Op, err error) {
	ref := a.Ref()
	switch do {
	case instance.OpStart:
		r.Send(ref, instance.Starting{})
		r.Send(ref, instance.StartFailed{Err: &driver.StartError{Failure: model.FailureStart, Permanent: true,
			Err: err}})
	case instance.OpStop:
		r.Send(ref, instance.Stopped{Err: err})
	case instance.OpRemove:
		r.Send(ref, instance.Removed{Handle: a.Old()[0], Err: err})
	}
}

// inBackground runs f, which calls a driver, in a separate goroutine. f returns the resulting event. Once that has been
// applied, it is passed to then, unless that is nil.
func (r *Loop) inBackground(ref instance.Ref, d *managedDriver, do instance.Op, f func(*Handle) instance.Event,
	then func(*Loop, instance.Event)) {
	note(r.allocs[ref.ID], instance.Calling{Ref: ref, Op: do})
	job := r.find(ref).Job()
	r.Go(func(r *Handle) {
		background.GrowStack()
		event := f(r)
		r.Post(func(r *Loop) {
			delete(r.cancels, ref)
			if a := r.allocs[ref.ID]; a != nil {
				note(a, instance.Calling{Ref: ref, Op: instance.OpNone})
			}
			r.Send(ref, event)
			d.gate(do).Leave(job)
			if then != nil {
				then(r, event)
			}
		})
	})
}

// start starts the next instance of the given allocation or hook.
func (r *Loop) start(a *instance.Allocation, d *managedDriver) {
	ref := a.Ref()
	blame := r.newBlame(r.allocs[ref.ID], d.Name())
	r.Send(ref, instance.Starting{Address: r.cfg.Node.Describe().PortAddress(), Fault: blame.fault()})
	ctx, cancel := context.WithCancel(r.calls)
	t := &turn{runner: &Handle{r.shared}, driver: d, ref: ref, job: a.Job(), cancel: cancel}
	r.cancels[ref] = func() { t.abort(r) }
	request := r.Request(r.allocs[ref.ID])
	if ref.Part != "" {
		request.Instance = new(r.find(ref).State())
	}
	for _, f := range r.features {
		if f.Starting != nil {
			f.Starting(r, request)
		}
	}
	r.inBackground(ref, d, instance.OpStart, func(r *Handle) instance.Event {
		defer cancel()
		request.Progress = r.progress(ref)
		return r.startInstance(ctx, t, request, blame)
	}, func(r *Loop, result instance.Event) { r.afterStart(t, result, blame) })
}

// Request describes the allocation's main instance for work in the background. It holds a copy of the state, because
// the original may change in the meantime. The allocation's job version must have arrived.
func (r *Loop) Request(a *instance.Allocation) *launch.Request {
	main, sp := new(a.State()), r.spec(a)
	return &launch.Request{Main: main, Instance: main, Job: sp.job, JobErr: sp.err, Driver: r.Driver(a),
		ID: r.text.Format(a.ID()), Progress: func(string) {}}
}

func (r *Handle) startInstance(ctx context.Context, t *turn, request *launch.Request, b blame) instance.Event {
	c, err := r.cfg.Prepare(ctx, request)
	if err != nil {
		return b.startFailed(err)
	}
	c.Pacing = t
	h, at, err := r.cfg.Start(ctx, request, c)
	if err != nil {
		r.pingEngine(ctx, t.driver)
		if request.Inputs != nil {
			err = request.Inputs.RedactError(err)
		}
		return b.startFailed(err)
	}
	return instance.Started{Handle: h, At: at}
}

// cancelObsolete cancels a start that is no longer needed.
func (r *Loop) cancelObsolete(a *instance.Allocation) {
	cancel := r.cancels[a.Ref()]
	if cancel == nil {
		return
	}
	if a.Stage() == instance.StageStopping && a.Busy() == instance.OpStart {
		cancel()
	}
}

// progressInterval throttles progress updates while an instance is starting, because each update is a Raft write.
const progressInterval = time.Second

// progress returns the callback through which a driver reports startup progress. Updates that arrive within
// progressInterval of the previous one are dropped.
func (r *Handle) progress(ref instance.Ref) driver.Progress {
	var last atomic.Int64 // Unix nanoseconds
	return func(message string) {
		now, before := time.Now().UnixNano(), last.Load()
		if now-before < int64(progressInterval) || !last.CompareAndSwap(before, now) {
			return
		}
		r.Post(func(r *Loop) {
			if a := r.find(ref); a != nil && a.Busy() == instance.OpStart {
				r.Send(ref, instance.Progress{Message: instance.TextReason(reason.Progress, message)})
			}
		})
	}
}
