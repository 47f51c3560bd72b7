package runner

import (
	"context"
	"errors"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
	"cube/client/instance"
)

// slowStop is when the status says that a stop is waiting for the program.
const slowStop = 15 * time.Second

func (r *Loop) stop(a *instance.Allocation, d *managedDriver) {
	h := a.Instance()
	signal, timeout := r.killSettings(a)
	var wrappers []func(stop func())
	for _, f := range r.features {
		if f.Stopping != nil {
			if wrap := f.Stopping(r, a); wrap != nil {
				wrappers = append(wrappers, wrap)
			}
		}
	}
	r.inBackground(a.Ref(), d, instance.OpStop, func(r *Handle) instance.Event {
		slow := time.AfterFunc(slowStop, func() {
			r.Post(func(r *Loop) {
				if m := r.find(instance.RefOf(h.Key)); m != nil && m.Busy() == instance.OpStop && m.StopReason() != "" {
					r.Send(m.Ref(), instance.Progress{Message: reason.SlowStop.New(timeout)})
				}
			})
		})
		defer slow.Stop()
		var err error
		stop := func() { err = r.stopInstance(d.Driver, h, signal, timeout) }
		for _, wrap := range slices.Backward(wrappers) {
			inner := stop
			stop = func() { wrap(inner) }
		}
		stop()
		return instance.Stopped{Err: err}
	}, nil)
}

// remove stops and removes the oldest of the allocation's previous instances.
func (r *Loop) remove(a *instance.Allocation, d *managedDriver) {
	h := a.Old()[0]
	signal, timeout := r.killSettings(a)
	name, id := api.InstanceName(a.Job(), a.Task(), a.Slot()), r.text.Format(a.ID())
	var checks []func(driver.Handle) error
	for _, f := range r.features {
		if f.Removing != nil {
			if check := f.Removing(r, a); check != nil {
				checks = append(checks, check)
			}
		}
	}
	r.inBackground(a.Ref(), d, instance.OpRemove, func(r *Handle) instance.Event {
		err := r.stopInstance(d.Driver, h, signal, timeout)
		if err == nil {
			for _, check := range checks {
				if err := check(h); err != nil {
					return instance.Removed{Handle: h, Err: err}
				}
			}
			err = d.Remove(r.calls, h)
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			r.cfg.Log.Warn("failed to remove old instance, retrying", "instance", name, "allocation", id, "error", err)
		}
		return instance.Removed{Handle: h, Err: err}
	}, nil)
}

// killSettings returns the task's kill signal and kill timeout. An empty signal selects the driver's default.
func (r *Loop) killSettings(a *instance.Allocation) (signal string, timeout time.Duration) {
	if t := r.Task(a); t != nil {
		return t.KillSignal, t.KillTimeout
	}
	return "", api.DefaultKillTimeout
}

// advanceDrain counts a draining instance's connections when the next count is due. Unlike other driver calls, this
// call doesn't prevent the instance from being stopped if it hangs.
func (r *Loop) advanceDrain(a *instance.Allocation, now time.Time) {
	if !a.Draining(now) || a.Counting() || r.drivers[a.Driver()] == nil {
		return
	}
	if now.Before(a.CountAt()) {
		r.WakeAt(a, a.CountAt())
		return
	}
	note(a, instance.Counting{})
	d, ref, handle, ports := r.drivers[a.Driver()], a.Ref(), a.Instance(), a.Ports()
	ctx, cancel := context.WithDeadline(r.calls, a.StopAt())
	r.Go(func(r *Handle) {
		defer cancel()
		open, err := d.Connections(ctx, handle, ports)
		if err != nil {
			r.cfg.Log.Debug("failed to count connections for draining instance", "error", err)
		}
		r.Post(func(r *Loop) { r.Send(ref, instance.Counted{Open: open, Err: err}) })
	})
}

// evictionGrace replaces the task's kill_timeout, during which the instance could keep writing.
const evictionGrace = time.Second

// Evict stops all of an allocation's containers, including those that are already taking their time to stop.
func (r *Loop) Evict(id api.ID, event instance.Evicted) {
	a := r.allocs[id]
	if a == nil || r.drivers[a.Driver()] == nil {
		return
	}
	if a.Stage() == instance.StageRunning {
		r.cfg.Log.Warn("stopping instance", "instance", api.InstanceName(a.Job(), a.Task(), a.Slot()),
			"reason", wording.Reason(event.Reason))
	}
	var handles []driver.Handle
	for _, m := range a.Containers() {
		handles = append(handles, m.Old()...)
		if m.HasInstance() {
			handles = append(handles, m.Instance())
		}
	}
	r.Step(a, event)
	d := r.drivers[a.Driver()]
	killSignal, _ := r.killSettings(a)
	for _, h := range handles {
		// The regular stop, which runs at the same time, reports errors and retries.
		r.Go(func(r *Handle) { _, _ = d.Stop(r.calls, h, killSignal, evictionGrace) })
	}
}
