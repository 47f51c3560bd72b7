package client

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
	"cube/internal/lib/background"
)

// markDirty makes the runner advance the allocation once the current function has returned.
func (r *runner) markDirty(a *instance.Allocation) { r.dirty = append(r.dirty, a.ID()) }

// advanceAll issues pending driver calls for all dirty allocations. It loops until none are dirty, since a call may
// dirty its allocation again. The run loop calls advanceAll after each posted function.
func (r *runner) advanceAll() {
	for len(r.dirty) > 0 || r.wakeQueued() {
		for i := 0; i < len(r.dirty); i++ { // The list can grow while we iterate.
			if a := r.allocs[r.dirty[i]]; a != nil {
				r.advance(a)
				r.retain(a)
			}
		}
		r.dirty = r.dirty[:0]
	}
}

// advance issues any driver calls that are due for the allocation and its hooks, then sets a timer for future calls.
func (r *runner) advance(a *instance.Allocation) {
	now := time.Now()
	p := r.policy(a)
	probes := instance.Step(a, instance.ScheduleChecks{}, p, now)
	for _, check := range probes.Due {
		for _, f := range r.features {
			if f.CheckDue != nil {
				f.CheckDue(r, a, check)
			}
		}
	}
	r.wakeAt(a, probes.Next)
	r.wakeAt(a, a.Deadline(p))
	r.advanceDrain(a, now)
	for _, f := range r.features {
		if f.Advance != nil {
			f.Advance(r, a, p, now)
		}
	}
	r.advanceOutage(a, now)
	r.advanceOffline(a, p, now)
	mayStart := r.mayStart(a) && r.featuresAllowStart(a)
	if mayStart && a.OnOldAddress(p, r.cfg.Node.describe().PortAddress()) {
		r.handle(a, instance.AddressChanged{To: r.cfg.Node.describe().PortAddress()})
		return
	}
	if r.call(a, a, p, now, mayStart) {
		return
	}
	for _, h := range a.Hooks() {
		r.wakeAt(a, h.Deadline(p.Hook(h.Part())))
		if r.call(a, h, p, now, mayStart) {
			return
		}
	}
}

// call starts the next driver call for m, which is either the allocation itself or one of its hooks. It returns true if
// the allocation may have changed. In that case, the allocation has been marked dirty, and any copies of its hooks
// are out of date.
func (r *runner) call(a, m *instance.Allocation, p *instance.Policy, now time.Time, mayStart bool) (changed bool) {
	do, wake := a.NextCall(m, p, now, mayStart)
	if do == instance.OpNone {
		r.wakeAt(a, wake)
		return false
	}
	if held := r.holdOf(a); held != nil {
		if do == instance.OpStop {
			held.Interrupt()
		}
		return false
	}
	if do == instance.OpStart && !r.dataReady(a) {
		return false
	}
	if do == instance.OpStart {
		if orphans := r.orphansBlocking(a); len(orphans) > 0 {
			r.stopOrphans(orphans)
			r.wakeAt(a, now.Add(predecessorPoll))
			return false
		}
		if port := r.portOfOrphan(a); port != 0 {
			r.yieldPort(a, port)
			return true
		}
	}
	d := r.drivers[a.Driver()]
	if d == nil {
		r.failWithoutDriver(m, do)
		return true
	}
	if _, keeps := d.Driver.(driver.ImageVolumes); keeps && do == instance.OpStart && a.ImageVolumesOf() == 0 {
		note(a, instance.ImageVolumesChosen{Owner: r.imageVolumesFor(a)})
		if a.ImageVolumesOf() == 0 {
			r.wakeAt(a, now.Add(predecessorPoll))
			return false
		}
		if use := r.inheritedUse(a); use > a.Status().ImageVolumes {
			r.setImageVolumes(a.ID(), use)
			return true
		}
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
	r.markDirty(a)
	return true
}

// failWithoutDriver fails a call for an allocation whose driver is not enabled.
func (r *runner) failWithoutDriver(a *instance.Allocation, do instance.Op) {
	err := fmt.Errorf("driver %q is not enabled on this node", a.Driver())
	ref := a.Ref()
	switch do {
	case instance.OpStart:
		r.send(ref, instance.Starting{})
		r.send(ref, instance.StartFailed{Err: &driver.StartError{Failure: api.FailureStart, Permanent: true, Err: err}})
	case instance.OpStop:
		r.send(ref, instance.Stopped{Err: err})
	case instance.OpRemove:
		r.send(ref, instance.Removed{Handle: a.Old()[0], Err: err})
	}
}

// inBackground runs f, which calls a driver, in a separate goroutine. f returns the resulting event.
func (r *runner) inBackground(ref instance.Ref, d *managedDriver, do instance.Op, f func(*runnerHandle) instance.Event) {
	note(r.allocs[ref.ID], instance.Calling{Ref: ref, Op: do})
	job := r.find(ref).Job()
	r.spawn(func(r *runnerHandle) {
		background.GrowStack()
		event := f(r)
		r.post(func(r *runner) {
			delete(r.cancels, ref)
			if a := r.allocs[ref.ID]; a != nil {
				note(a, instance.Calling{Ref: ref, Op: instance.OpNone})
			}
			r.send(ref, event)
			d.gate(do).leave(job)
		})
	})
}

// start starts the next instance of the given allocation or hook.
func (r *runner) start(a *instance.Allocation, d *managedDriver) {
	ref := a.Ref()
	r.send(ref, instance.Starting{Address: r.cfg.Node.describe().PortAddress()})
	ctx, cancel := context.WithCancel(r.calls)
	r.cancels[ref] = cancel
	request := r.request(r.allocs[ref.ID])
	if ref.Part != "" {
		request.instance = new(r.find(ref).State())
	}
	request.predecessors = r.predecessors(r.allocs[ref.ID])
	for _, f := range r.features {
		if f.Starting != nil {
			f.Starting(r, request)
		}
	}
	r.inBackground(ref, d, instance.OpStart, func(r *runnerHandle) instance.Event {
		defer cancel()
		request.progress = r.progress(ref)
		return r.startInstance(ctx, d, request)
	})
}

// request describes the allocation's main instance for work in the background. It holds a copy of the state, because
// the original may change in the meantime. The allocation's job version must have arrived.
func (r *runner) request(a *instance.Allocation) *startRequest {
	main, sp := new(a.State()), r.spec(a)
	return &startRequest{main: main, instance: main, job: sp.job, jobErr: sp.err, driver: r.driverOf(a),
		id: r.text.Format(a.ID()), progress: func(string) {}}
}

func (r *runnerHandle) startInstance(ctx context.Context, d *managedDriver, request *startRequest) instance.Event {
	c, err := r.cfg.Prepare(ctx, request)
	if err != nil {
		return instance.StartFailed{Err: err}
	}
	h, at, err := r.cfg.Start(ctx, request, c)
	if err != nil {
		r.pingEngine(ctx, d)
		if failed, ok := errors.AsType[*driver.StartError](err); ok && failed.Failure == api.FailureEngine {
			// Until the node is unhealthy, a replacement could be placed here again.
			reported := r.cfg.Node.describe().Drivers[d.Name()].Fault != ""
			err = &driver.StartError{Failure: failed.Failure, Permanent: reported, Err: failed.Err}
			r.cfg.Node.refreshSoon()
		}
		if request.inputs != nil {
			err = request.inputs.RedactError(err)
		}
		return instance.StartFailed{Err: err}
	}
	for _, f := range r.features {
		if f.Started != nil {
			f.Started()
		}
	}
	return instance.Started{Handle: h, At: at}
}

// cancelObsolete cancels a start or data migration that is no longer needed.
func (r *runner) cancelObsolete(a *instance.Allocation) {
	cancel := r.cancels[a.Ref()]
	if cancel == nil {
		return
	}
	if a.Stage() == instance.StageStopping && a.Busy() == instance.OpStart ||
		a.Stage() != instance.StagePending && a.Data() == instance.DataFetching {
		cancel()
	}
}

// progressInterval throttles progress updates while an instance is starting, because each update is a Raft write.
const progressInterval = time.Second

// progress returns the callback through which a driver reports startup progress. Updates that arrive within
// progressInterval of the previous one are dropped.
func (r *runnerHandle) progress(ref instance.Ref) driver.Progress {
	var last atomic.Int64 // Unix nanoseconds
	return func(message string) {
		now, before := time.Now().UnixNano(), last.Load()
		if now-before < int64(progressInterval) || !last.CompareAndSwap(before, now) {
			return
		}
		r.post(func(r *runner) {
			if a := r.find(ref); a != nil && (a.Busy() == instance.OpStart || a.Data() == instance.DataFetching) {
				r.send(ref, instance.Progress{Message: instance.TextReason(api.ReasonProgress, message)})
			}
		})
	}
}
