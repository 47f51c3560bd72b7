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

// markDirty queues the allocation for the next call to advanceAll.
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
		r.probe(a, check)
	}
	r.wakeAt(a, probes.Next)
	r.wakeAt(a, a.Deadline(p))
	r.advanceInputs(a, p, now)
	r.advanceDrain(a, now)
	r.advanceConsole(a, now)
	r.advanceOutage(a, now)
	r.advanceOffline(a, p, now)
	mayStart := r.mayStart(a) && (!r.isConsole(a) || r.sessionOf(a.ID()) != nil)
	if mayStart && a.OnOldAddress(p, r.c.describe().PortAddress()) {
		r.handle(a, instance.AddressChanged{To: r.c.describe().PortAddress()})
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
	if pause := r.pauseOf(a); pause != nil {
		if do == instance.OpStop {
			pause.abort(errors.New("an instance that writes to the volume was stopped during the backup"))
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
func (r *runner) inBackground(ref instance.Ref, d *managedDriver, do instance.Op, f func() (event instance.Event)) {
	note(r.allocs[ref.ID], instance.Calling{Ref: ref, Op: do})
	job := r.find(ref).Job()
	r.ops.Go(func() {
		background.GrowStack()
		event := f()
		r.post(func() {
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
	r.send(ref, instance.Starting{Address: r.c.describe().PortAddress()})
	ctx, cancel := context.WithCancel(r.calls)
	r.cancels[ref] = cancel
	// Pass copies to the background call, because the runner may modify the originals while the call is in progress.
	a = r.allocs[ref.ID]
	main := a.State()
	subject := &main
	if ref.Part != "" {
		subject = new(r.find(ref).State())
	}
	request := startRequest{
		main: &main, instance: subject, spec: r.spec(a), driver: d.Driver,
		id: r.text.Format(ref.ID), inputs: r.inputs[ref.ID], progress: r.progress(ref),
		predecessors: r.predecessors(a),
		console:      r.sessionOf(ref.ID),
	}
	if request.inputs != nil {
		request.inputs.version = 0 // Recheck the files after the start, in case a concurrent refresh overwrites them.
	}
	r.inBackground(ref, d, instance.OpStart, func() instance.Event {
		defer cancel()
		c, err := r.c.prepareStart(ctx, &request)
		if err != nil {
			return instance.StartFailed{Err: err}
		}
		h, at, err := r.c.startInstance(ctx, d.Driver, c, request.progress)
		if err != nil && r.c.makeRoomAfter(ctx, d.Driver, err) {
			h, at, err = r.c.startInstance(ctx, d.Driver, c, request.progress)
		}
		if err != nil {
			r.pingEngine(ctx, d)
			if failed, ok := errors.AsType[*driver.StartError](err); ok && failed.Failure == api.FailureEngine {
				// Until the node is unhealthy, a replacement could be placed here again.
				reported := r.c.describe().Drivers[d.Name()].Fault != ""
				err = &driver.StartError{Failure: failed.Failure, Permanent: reported, Err: failed.Err}
				wake(r.c.fingerprintNow)
			}
			return instance.StartFailed{Err: request.inputs.redactError(err)}
		}
		wake(r.instanceStarted)
		return instance.Started{Handle: h, At: at}
	})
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
func (r *runner) progress(ref instance.Ref) driver.Progress {
	var last atomic.Int64 // Unix nanoseconds
	return func(message string) {
		now, before := time.Now().UnixNano(), last.Load()
		if now-before < int64(progressInterval) || !last.CompareAndSwap(before, now) {
			return
		}
		r.post(func() {
			if a := r.find(ref); a != nil && (a.Busy() == instance.OpStart || a.Data() == instance.DataFetching) {
				r.send(ref, instance.Progress{Message: instance.TextReason(api.ReasonProgress, message)})
			}
		})
	}
}
