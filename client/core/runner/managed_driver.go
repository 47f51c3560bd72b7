package runner

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/driver"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

// managedDriver wraps a driver with the runner's per-driver state.
type managedDriver struct {
	driver.Driver
	listed bool // the driver has listed its instances, and the client has adopted them
	starts Gate[api.ID]
	stops  Gate[api.ID] // limits concurrent Stop and Remove calls
	pacer  startPacer

	engine    driver.Engine // nil if the driver has none
	down      atomic.Bool   // the engine doesn't respond; only the runner goroutine changes it
	slow      atomic.Bool   // see slowPingTimeout
	failed    chan struct{} // wakes watchEngine
	listAgain chan struct{} // wakes watchDriver

	diskStalled bool // the latest outage began with a stalled disk

	stopWatching context.CancelFunc // ends the goroutine of watchDriver
}

// Driver returns the allocation's driver, or nil if it is unknown or not enabled.
func (r *Loop) Driver(a *instance.Allocation) driver.Driver {
	if d := r.drivers[a.Driver()]; d != nil {
		return d.Driver
	}
	return nil
}

// UseDrivers starts adopting and watching the drivers' instances. The callback is invoked once per driver, after the
// first attempt to list its instances. Allocations fail if their driver is no longer enabled, because the client can
// neither watch nor stop them.
func (r *Loop) UseDrivers(list []driver.Driver, clusterID string, listed func()) {
	r.text = model.NewIDText(clusterID)
	for _, d := range list {
		engine, _ := d.(driver.Engine)
		r.drivers[d.Name()] = &managedDriver{Driver: d, starts: Gate[api.ID]{Limit: r.cfg.Starts},
			stops: Gate[api.ID]{Limit: maxStops}, engine: engine,
			pacer:  startPacer{turns: Gate[*turn]{Limit: firstTurns()}, launching: map[*turn]bool{}},
			failed: make(chan struct{}, 1), listAgain: make(chan struct{}, 1)}
	}
	all := slices.Collect(maps.Values(r.allocs))
	slices.SortFunc(all, func(a, b *instance.Allocation) int {
		return cmp.Compare(a.Status().FinishedAt, b.Status().FinishedAt)
	})
	for _, a := range all {
		driverDisabled := a.Driver() != "" && r.drivers[a.Driver()] == nil
		if driverDisabled && a.AwaitsDriver() {
			seq := a.Status().Seq
			note(a, instance.Abandoned{Reason: reason.DriverDisabled.New(a.Driver())})
			r.cfg.Log.Error(
				"marked instance as failed because its driver is no longer enabled; the instance may still be running",
				"allocation", r.text.Format(a.ID()), "driver", a.Driver())
			r.changed(a, seq)
			continue
		}
		r.Step(a, instance.Tick{})
	}
	for _, d := range r.drivers {
		r.watchDriver(d, listed)
	}
	if len(r.drivers) == 0 {
		r.allListed()
	}
}

// Backoff for listing or watching a driver's instances. The driver's engine may be restarting.
const (
	driverRetryDelay    = time.Second
	driverMaxRetryDelay = 15 * time.Second
)

// watchDriver starts a goroutine that adopts a driver's instances and then watches for exits until the runner stops.
// The callback is invoked once, after the first attempt to list the instances.
func (r *Loop) watchDriver(d *managedDriver, listed func()) {
	var ctx context.Context
	ctx, d.stopWatching = context.WithCancel(r.calls)
	name := d.Name()
	listed = sync.OnceFunc(listed)
	r.Go(func(r *Handle) { r.watchEngine(ctx, d) })
	r.Go(func(r *Handle) {
		defer listed()
		for failures := 0; ctx.Err() == nil; failures++ {
			var found []driver.Instance
			err := r.cfg.Drivers.RemovePreviousInstances(ctx, name)
			if err == nil {
				found, err = d.List(ctx)
			}
			if err == nil {
				for _, f := range r.features {
					if f.Listed != nil {
						f.Listed(ctx, d.Driver, found)
					}
				}
				_ = r.PostAndWait(ctx, func(r *Loop) { r.adoptListed(d, found) })
				break
			}
			listed()
			if failures == 0 && ctx.Err() == nil {
				r.cfg.Log.Warn("failed to list instances, retrying; new instances will wait for the driver",
					"driver", name, "error", err)
			}
			delay := backoff.Delay(driverRetryDelay, driverMaxRetryDelay, failures)
			signal.Wait(ctx, d.listAgain, time.Now().Add(delay))
		}
		listed()
		if watcher, ok := d.Driver.(driver.OOMWatcher); ok {
			var watching sync.WaitGroup
			defer watching.Wait()
			watching.Go(func() { r.watchOOM(ctx, watcher) })
		}
		for failures := 0; ctx.Err() == nil; failures++ {
			start := time.Now()
			err := d.Watch(ctx, func(h driver.Handle, x driver.Exit) {
				r.Post(func(r *Loop) { r.exited(h.Key, x) })
			})
			if time.Since(start) > driverMaxRetryDelay {
				failures = 0
			}
			if ctx.Err() == nil {
				r.cfg.Log.Warn("failed to watch instances, retrying", "driver", name, "error", err)
				signal.Pause(ctx, backoff.Delay(driverRetryDelay, driverMaxRetryDelay, failures))
			}
		}
	})
}
