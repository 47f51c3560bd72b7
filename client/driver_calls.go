package client

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"cube/api"
	"cube/client/driver"
)

// markDirty queues the allocation for the next call to advanceAll.
func (r *runner) markDirty(a *allocation) { r.dirty = append(r.dirty, a.ID) }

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
func (r *runner) advance(a *allocation) {
	now := time.Now()
	p := r.policy(a)
	due, wake := a.dueChecks(p, now)
	for _, check := range due {
		r.probe(a, check)
	}
	r.wakeAt(a, wake)
	r.wakeAt(a, a.deadline(p))
	r.advanceInputs(a, p, now)
	r.advanceDrain(a, now)
	r.advanceConsole(a, now)
	mayStart := r.mayStart(a) && (!r.isConsole(a) || r.sessionOf(a.ID) != nil)
	if r.call(a, a, p, now, mayStart) {
		return
	}
	for i := range a.Hooks {
		h := &a.Hooks[i]
		r.wakeAt(a, h.deadline(p.hook(h.Part)))
		if r.call(a, h, p, now, mayStart) {
			return
		}
	}
}

// call starts the next driver call for m, which is either the allocation itself or one of its hooks. It returns true if
// the allocation may have changed. In that case, the allocation has been marked dirty, and any pointers to its hooks
// are no longer valid.
func (r *runner) call(a, m *allocation, p *policy, now time.Time, mayStart bool) (changed bool) {
	do, wake := a.nextCall(m, p, now, mayStart)
	if do == opNone {
		r.wakeAt(a, wake)
		return false
	}
	if do == opStart && !r.dataReady(a) {
		return false
	}
	d := r.drivers[a.Driver]
	if d == nil {
		r.failWithoutDriver(m, do)
		return true
	}
	if _, keeps := d.Driver.(driver.ImageVolumes); keeps && do == opStart && a.ImageVolumesOf == 0 {
		if a.ImageVolumesOf = r.imageVolumesFor(a); a.ImageVolumesOf == 0 {
			r.wakeAt(a, now.Add(predecessorPoll))
			return false
		}
	}
	if !d.gate(do).enter(m) {
		return false // the gate is full, so m has been queued
	}
	switch do {
	case opStart:
		r.start(m, d)
	case opStop:
		r.stop(m, d)
	case opRemove:
		r.remove(m, d)
	}
	r.markDirty(a)
	return true
}

// failWithoutDriver fails a call for an allocation whose driver is not enabled.
func (r *runner) failWithoutDriver(a *allocation, do op) {
	err := fmt.Errorf("driver %q is not enabled on this node", a.Driver)
	ref := a.ref()
	switch do {
	case opStart:
		r.send(ref, evStarting{})
		r.send(ref, evStartFailed{Err: &driver.StartError{Failure: api.FailureStart, Permanent: true, Err: err}})
	case opStop:
		r.send(ref, evStopped{Err: err})
	case opRemove:
		r.send(ref, evRemoved{Handle: a.Old[0], Err: err})
	}
}

// inBackground runs f, which calls a driver, in a separate goroutine. f returns the resulting event.
func (r *runner) inBackground(ref instanceRef, d *managedDriver, do op, f func() (event any)) {
	subject := r.find(ref)
	subject.busy = do
	job := subject.Job
	r.ops.Go(func() {
		growStack()
		event := f()
		r.post(func() {
			delete(r.cancels, ref)
			if a := r.find(ref); a != nil {
				a.busy = opNone
			}
			r.send(ref, event)
			d.gate(do).leave(job)
		})
	})
}

// growStack grows a new goroutine's stack to the size that a driver call needs. Otherwise, the runtime grows the stack
// repeatedly from deep inside the call. This used to account for an eighth of the client's CPU time when starting
// instances.
//
//go:noinline
func growStack() {
	var frame [5 << 10]byte
	runtime.KeepAlive(&frame)
}

// start starts the next instance of the given allocation or hook.
func (r *runner) start(a *allocation, d *managedDriver) {
	ref := a.ref()
	r.send(ref, evStarting{})
	ctx, cancel := context.WithCancel(r.calls)
	r.cancels[ref] = cancel
	// Pass copies to the background call, because the runner may modify the originals while the call is in progress.
	main := *r.allocs[ref.ID]
	subject := &main
	if ref.Part != "" {
		subject = new(*r.find(ref))
	}
	request := startRequest{
		main: &main, instance: subject, spec: r.spec(&main), driver: d.Driver,
		id: r.text.Format(ref.ID), previous: r.previousData(&main), inputs: r.inputs[ref.ID], progress: r.progress(ref),
		predecessors: r.predecessors(&main),
		console:      r.sessionOf(ref.ID),
	}
	if request.inputs != nil {
		request.inputs.version = 0 // Recheck the files after the start, in case a concurrent refresh overwrites them.
	}
	r.inBackground(ref, d, opStart, func() any {
		defer cancel()
		c, err := r.c.prepareStart(ctx, &request)
		if err != nil {
			return evStartFailed{Err: err}
		}
		h, at, err := d.Start(ctx, c, request.progress)
		if err != nil {
			return evStartFailed{Err: request.inputs.redactError(err)}
		}
		return evStarted{Handle: h, At: at}
	})
}

// cancelObsolete cancels a start or data migration that is no longer needed.
func (r *runner) cancelObsolete(a *allocation) {
	cancel := r.cancels[a.ref()]
	if cancel == nil {
		return
	}
	if a.Stage == stageStopping && a.busy == opStart || a.Stage != stagePending && a.data == dataFetching {
		cancel()
	}
}

func (r *runner) stop(a *allocation, d *managedDriver) {
	h := a.Instance
	signal, timeout := r.killSettings(a)
	r.inBackground(a.ref(), d, opStop, func() any {
		return evStopped{Err: r.stopInstance(d.Driver, h, signal, timeout)}
	})
}

// remove stops and removes the oldest of the allocation's previous instances.
func (r *runner) remove(a *allocation, d *managedDriver) {
	h := a.Old[0]
	signal, timeout := r.killSettings(a)
	name, id := api.InstanceName(a.Job, a.Task, a.Slot), r.text.Format(a.ID)
	shipper := r.c.shipping.shipper.Load()
	canWait := shipper != nil && r.removalCanWaitForLogs(a)
	r.inBackground(a.ref(), d, opRemove, func() any {
		err := r.stopInstance(d.Driver, h, signal, timeout)
		if err == nil && canWait && shipper.Reading(h.Key.Allocation, h.Key.Part, h.Key.Run()) {
			return evRemoved{Handle: h, Err: errShippingLogs}
		}
		if err == nil {
			err = d.Remove(r.calls, h)
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			r.log.Warn("failed to remove old instance, retrying", "instance", name, "allocation", id, "error", err)
		}
		return evRemoved{Handle: h, Err: err}
	})
}
