package runner

import (
	"context"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

// reportKill records a kill in the container identified by ref. The servers only see the main allocation.
func (r *Loop) reportKill(ref instance.Ref, cause api.Reason) {
	container := r.find(ref)
	if container == nil {
		return
	}
	if ref.Part != "" {
		cause = container.HookReason(cause)
	}
	r.Send(instance.Ref{ID: ref.ID}, instance.Killed{Cause: cause})
}

// stopInstance stops an instance and reports if it had to be killed.
func (r *Handle) stopInstance(d driver.Driver, h driver.Handle, signal string, timeout time.Duration) error {
	killed, err := d.Stop(r.calls, h, signal, timeout)
	if killed {
		r.Post(func(r *Loop) { r.reportKill(instance.RefOf(h.Key), reason.KillTimeout.New(timeout)) })
	}
	return err
}

// watchOOM reports the out-of-memory kills that instances survive, until ctx is done.
func (r *Handle) watchOOM(ctx context.Context, d driver.OOMWatcher) {
	for ctx.Err() == nil {
		err := d.WatchOOM(ctx, func(h driver.Handle, nodeRanOut bool) {
			r.Post(func(r *Loop) { r.survivedOOM(instance.RefOf(h.Key), nodeRanOut) })
		})
		r.cfg.Log.Debug("stopped watching for out-of-memory kills", "error", err) // watchDriver warns about the driver
		signal.Pause(ctx, driverRetryDelay)
	}
}

func (r *Loop) survivedOOM(ref instance.Ref, nodeRanOut bool) {
	a := r.allocs[ref.ID]
	if a == nil {
		return
	}
	p := r.Policy(a)
	if ref.Part != "" {
		p = p.Hook(ref.Part)
	}
	var limit int64
	if p != nil {
		limit = p.Memory
	}
	r.outOfMemory(ref)
	r.reportKill(ref, instance.ChildKillReason(limit, nodeRanOut))
}

// isActive reports whether key names the current instance of a container that is starting or running.
func (r *Loop) isActive(key driver.Key) bool {
	a := r.find(instance.RefOf(key))
	if a == nil || a.Key() != key {
		return false
	}
	return a.Stage() == instance.StageStarting || a.Stage() == instance.StageRunning
}

// exited handles an exit that a driver has reported, possibly not for the first time.
func (r *Loop) exited(key driver.Key, x driver.Exit) {
	ref := instance.RefOf(key)
	if x.OOM && r.isActive(key) {
		r.outOfMemory(ref)
	}
	r.Send(ref, instance.Exited{Key: key, Exit: x})
}

func (r *Loop) outOfMemory(ref instance.Ref) {
	for _, f := range r.features {
		if f.OutOfMemory != nil {
			f.OutOfMemory(r, ref)
		}
	}
}
