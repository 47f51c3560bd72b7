package client

import (
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/client/instance"
)

func (r *runner) stop(a *instance.Allocation, d *managedDriver) {
	h := a.Instance()
	signal, timeout := r.killSettings(a)
	written := r.writtenVolumes(a)
	r.inBackground(a.Ref(), d, instance.OpStop, func() instance.Event {
		var err error
		r.c.stopWriter(written, func() { err = r.stopInstance(d.Driver, h, signal, timeout) })
		return instance.Stopped{Err: err}
	})
}

// remove stops and removes the oldest of the allocation's previous instances.
func (r *runner) remove(a *instance.Allocation, d *managedDriver) {
	h := a.Old()[0]
	signal, timeout := r.killSettings(a)
	name, id := api.InstanceName(a.Job(), a.Task(), a.Slot()), r.text.Format(a.ID())
	shipper := r.c.shipping.shipper.Load()
	canWait := shipper != nil && r.removalCanWaitForLogs(a)
	r.inBackground(a.Ref(), d, instance.OpRemove, func() instance.Event {
		err := r.stopInstance(d.Driver, h, signal, timeout)
		if err == nil && canWait && shipper.Reading(h.Key.Allocation, h.Key.Part, h.Key.Run()) {
			return instance.Removed{Handle: h, Err: errShippingLogs}
		}
		if err == nil {
			err = d.Remove(r.calls, h)
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			r.log.Warn("failed to remove old instance, retrying", "instance", name, "allocation", id, "error", err)
		}
		return instance.Removed{Handle: h, Err: err}
	})
}

// killSettings returns the task's kill signal and kill timeout. An empty signal selects the driver's default.
func (r *runner) killSettings(a *instance.Allocation) (signal string, timeout time.Duration) {
	if t := r.spec(a).task(a.Task()); t != nil {
		return t.KillSignal, t.KillTimeout
	}
	return "", api.DefaultKillTimeout
}

// advanceDrain counts a draining instance's connections when the next count is due. Unlike other driver calls, this
// call doesn't prevent the instance from being stopped if it hangs.
func (r *runner) advanceDrain(a *instance.Allocation, now time.Time) {
	if !a.Draining(now) || a.Counting() || r.drivers[a.Driver()] == nil {
		return
	}
	if now.Before(a.CountAt()) {
		r.wakeAt(a, a.CountAt())
		return
	}
	note(a, instance.Counting{})
	d, ref, handle, ports := r.drivers[a.Driver()], a.Ref(), a.Instance(), a.Ports()
	ctx, cancel := context.WithDeadline(r.calls, a.StopAt())
	r.ops.Go(func() {
		defer cancel()
		open, err := d.Connections(ctx, handle, ports)
		if err != nil {
			r.log.Debug("failed to count connections for draining instance", "error", err)
		}
		r.post(func() { r.send(ref, instance.Counted{Open: open, Err: err}) })
	})
}

// evict stops all of an allocation's containers, including those that are already taking their time to stop.
func (r *runner) evict(id api.ID, event instance.Evicted) {
	a := r.allocs[id]
	if a == nil || r.drivers[a.Driver()] == nil {
		return
	}
	if a.Stage() == instance.StageRunning {
		r.log.Warn("stopping instance", "instance", api.InstanceName(a.Job(), a.Task(), a.Slot()),
			"reason", wording.Reason(event.Reason))
	}
	var handles []driver.Handle
	for _, m := range a.Containers() {
		handles = append(handles, m.Old()...)
		if m.HasInstance() {
			handles = append(handles, m.Instance())
		}
	}
	r.handle(a, event)
	d := r.drivers[a.Driver()]
	killSignal, _ := r.killSettings(a)
	for _, h := range handles {
		// The regular stop, which runs at the same time, reports errors and retries.
		r.ops.Go(func() { _, _ = d.Stop(r.calls, h, killSignal, evictionGrace) })
	}
}
