package runner

import (
	"context"
	"errors"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/driver"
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
				m := r.find(instance.RefOf(h.Key))
				if m == nil {
					return
				}
				if m.Busy() == instance.OpStop && m.StopReason() != "" {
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

// MustMakeRoom reports whether the allocation belongs to a preview, and a disk is almost full. The leader then deletes
// the preview, so nothing of it is worth waiting for.
func (r *Loop) MustMakeRoom(a *instance.Allocation) bool {
	return api.IsPreview(api.NamespaceOf(a.Job())) && !r.cfg.Node.Describe().HasRoomForPreviews()
}

// previewGrace limits the kill_timeout of an instance that must make room, because it may still be writing.
const previewGrace = time.Second

// killSettings returns the task's kill signal and kill timeout. An empty signal selects the driver's default.
func (r *Loop) killSettings(a *instance.Allocation) (signal string, timeout time.Duration) {
	if r.mustKill(a) {
		return "SIGKILL", api.DefaultKillTimeout
	}
	t := r.Task(a)
	if t == nil {
		return "", api.DefaultKillTimeout
	}
	if r.MustMakeRoom(a) {
		return t.KillSignal, min(t.KillTimeout, previewGrace)
	}
	return t.KillSignal, t.KillTimeout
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
