package runner

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/driver"
)

// Feature lists the moments at which the runner calls a feature. All fields are optional. Features are called in the
// order in which Run got them. A function that takes the Loop runs on its goroutine. The others run in the background,
// and so do the functions that Stopping and Removing return.
type Feature struct {
	// Changed follows every change that is saved. It must not send events.
	Changed func(*Loop, *instance.Allocation)
	// Advance is called before the runner decides on an allocation's next driver call: after an event, MarkDirty or
	// WakeAt. Each event that it sends causes another call, so the event must end the condition for sending it. p is
	// nil until the job has arrived.
	Advance func(r *Loop, a *instance.Allocation, p *instance.Policy, now time.Time)
	// CheckDue asks for a probe of Policy.Checks[check]. The check is not due again before instance.Probed.
	CheckDue func(r *Loop, a *instance.Allocation, check int)

	// MayStart delays an allocation's starts while it returns false. Call MarkDirty when the answer changes.
	MayStart func(*Loop, *instance.Allocation) bool
	// Starting may add to the request for the start of an instance, sidecar or hook.
	Starting func(*Loop, *launch.Request)
	// OutOfMemory is called once for each process that the kernel has killed in a container.
	OutOfMemory func(*Loop, instance.Ref)
	// Stopping may return a function that wraps the stop of a container. That function must call stop.
	Stopping func(*Loop, *instance.Allocation) func(stop func())
	// Removing may return a function that is asked before a stopped container is removed. If it returns an error, the
	// removal is retried later.
	Removing func(*Loop, *instance.Allocation) func(driver.Handle) error
	// Retained means that an allocation has ended and its containers are gone. It is only kept for its logs and data.
	Retained func(*Loop, *instance.Allocation)
	// Forgotten means that an allocation has been deleted. Drop whatever is stored under its ID.
	Forgotten func(*Loop, api.ID)

	// Pause returns what keeps an allocation still, or nil. Call MarkDirty when the pause ends.
	Pause func(*Loop, *instance.Allocation) Pause
	// MustKill reports whether an allocation's programs may not run again, not even to shut down. Its containers are
	// then killed instead of stopped, also during a pause, and its hooks don't run.
	MustKill func(*Loop, *instance.Allocation) bool
	// Resumed returns when the allocation's latest pause has ended, or the zero time.
	Resumed func(*Loop, api.ID) time.Time

	// Listed has the instances that a driver has found, before the runner adopts them.
	Listed func(context.Context, driver.Driver, []driver.Instance)
	// Recovered is called once all drivers' instances are adopted, unless the client has no data directory.
	Recovered func()
}

// Pause keeps an allocation still. While it lasts, the runner doesn't start, stop or remove its containers, and their
// programs may not respond.
type Pause interface {
	// Interrupt asks for an early end, because a container has to stop.
	Interrupt()
	// Defer calls f when the pause ends.
	Defer(r *Loop, f func(*Loop))
	// Wait blocks until the pause has ended or is overdue, or ctx is done.
	Wait(ctx context.Context)
}

// PauseOf returns what keeps the allocation still, or nil.
func (r *Loop) PauseOf(a *instance.Allocation) Pause {
	for _, f := range r.features {
		if f.Pause != nil {
			if p := f.Pause(r, a); p != nil {
				return p
			}
		}
	}
	return nil
}

func (r *Loop) mustKill(a *instance.Allocation) bool {
	a = r.allocs[a.ID()] // It may be a hook.
	return slices.ContainsFunc(r.features, func(f *Feature) bool { return f.MustKill != nil && f.MustKill(r, a) })
}

// PausedSince reports whether the allocation has been paused at any time after t.
func (r *Loop) PausedSince(a *instance.Allocation, t time.Time) bool {
	return r.PauseOf(a) != nil || slices.ContainsFunc(r.features, func(f *Feature) bool {
		return f.Resumed != nil && f.Resumed(r, a.ID()).After(t)
	})
}

func (r *Loop) featuresAllowStart(a *instance.Allocation) bool {
	for _, f := range r.features {
		if f.MayStart != nil && !f.MayStart(r, a) {
			return false
		}
	}
	return true
}
