package runner

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/lib/watchdog"
)

const (
	// pingInterval is how often a working engine is pinged. A failed start or check pings it at once.
	pingInterval = 5 * time.Second
	// pingTimeout is long enough for an engine that is busy starting dozens of containers.
	pingTimeout = 10 * time.Second
	// slowPingTimeout applies during an outage, and to an engine whose latest answer took longer than slowPing. An
	// engine that answers late is alive.
	slowPingTimeout = 40 * time.Second
	slowPing        = 3 * time.Second
	// outageInterval is how often the client looks for the engine and its instances during an outage.
	outageInterval = 2 * time.Second
)

// watchEngine notices when a driver's engine fails and recovers, until ctx is done.
func (r *Handle) watchEngine(ctx context.Context, d *managedDriver) {
	for ctx.Err() == nil {
		r.pingEngine(ctx, d)
		interval := pingInterval
		if d.down.Load() {
			r.tryRecovery(ctx, d)
			interval = outageInterval
		}
		signal.Wait(ctx, d.failed, time.Now().Add(interval))
	}
}

// pingEngine begins an outage if the driver's engine or the disk doesn't respond. Call it before posting a failure
// that the engine may have caused, so that the task is not blamed.
func (r *Handle) pingEngine(ctx context.Context, d *managedDriver) {
	if d == nil || d.down.Load() {
		return
	}
	if err := r.ping(ctx, d); err != nil && ctx.Err() == nil {
		_ = r.PostAndWait(ctx, func(r *Loop) { r.beginOutage(d, err) }) // only fails at shutdown
	}
}

// EnginePing returns a function that begins an outage if the allocation's engine or the disk doesn't respond. Call it
// before posting a failure that the engine may have caused.
func (r *Loop) EnginePing(a *instance.Allocation) func(*Handle) {
	d := r.drivers[a.Driver()]
	return func(r *Handle) { r.pingEngine(r.calls, d) }
}

// EngineDown reports whether the allocation's driver has an outage.
func (r *Loop) EngineDown(a *instance.Allocation) bool {
	d := r.drivers[a.Driver()]
	return d != nil && d.down.Load()
}

// EngineGone reports whether the allocation's driver has an outage that slowness can't explain.
func (r *Loop) EngineGone(a *instance.Allocation) bool {
	d := r.drivers[a.Driver()]
	return r.EngineDown(a) && !d.diskStalled && !d.slow.Load()
}

// ping returns why the driver can't work. No driver can start an instance without the disk.
func (r *Handle) ping(ctx context.Context, d *managedDriver) error {
	if r.cfg.Saver != nil && r.cfg.Saver.Stalled() {
		return state.ErrDiskStalled
	}
	if d.engine == nil {
		return nil
	}
	limit := pingTimeout
	if d.down.Load() || d.slow.Load() {
		limit = slowPingTimeout
	}
	ctx, cancel := watchdog.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	err := d.engine.Ping(ctx)
	d.slow.Store(time.Since(began) > slowPing)
	return err
}

// tryRecovery ends the outage if the engine can list its containers again.
func (r *Handle) tryRecovery(ctx context.Context, d *managedDriver) {
	if r.ping(ctx, d) != nil {
		return
	}
	at := time.Now()
	if found, err := d.List(ctx); err == nil {
		_ = r.PostAndWait(ctx, func(r *Loop) { r.endOutage(d, found, at) }) // only fails at shutdown
	}
}

func (r *Loop) beginOutage(d *managedDriver, cause error) {
	if d.down.Swap(true) {
		return
	}
	d.diskStalled = errors.Is(cause, state.ErrDiskStalled)
	wake(d.failed)
	used := d.listed
	for _, a := range r.allocs {
		if a.Driver() == d.Name() {
			used = true
			r.changed(a, a.Status().Seq)
		}
	}
	if used { // Otherwise, the machine may be meant to run without this engine.
		r.cfg.Log.Error("the driver is down; its instances wait for it", "driver", d.Name(), "error", cause)
		r.cfg.Node.SetOutage(d.Name(), cause)
	}
}

func (r *Loop) endOutage(d *managedDriver, found []driver.Instance, at time.Time) {
	if !d.listed {
		wake(d.listAgain) // adoptListed ends the outage
		return
	}
	if !d.down.Swap(false) {
		return
	}
	r.cfg.Log.Info("the driver is back", "driver", d.Name())
	instances := byAllocation(found)
	for id, a := range r.allocs {
		if a.Driver() == d.Name() {
			r.Step(a, instance.EngineBack{Found: instances[id], At: at})
		}
	}
	r.cfg.Node.SetOutage(d.Name(), nil)
}

// advanceOutage looks for an instance whose engine is down. The instance's checks keep running, except for those that
// run a command.
func (r *Loop) advanceOutage(a *instance.Allocation, now time.Time) {
	if a.Outage() == instance.OutageNone || !a.HasInstance() {
		return
	}
	d := r.drivers[a.Driver()]
	hasEngine := d != nil && d.engine != nil
	if hasEngine && !now.Before(a.SightAt()) {
		note(a, instance.Sighting{Next: now.Add(outageInterval)})
		handle, ports := a.Instance(), a.Ports()
		r.Go(func(r *Handle) {
			// The agent can't see the processes of an engine on another machine, or from inside a container.
			alive := d.engine.Alive(handle)
			if _, hasSockets := d.Driver.(driver.SocketLister); hasSockets && !alive {
				alive = r.acceptsConnections(ports)
			}
			r.Post(func(r *Loop) {
				if a := r.allocs[handle.Key.Allocation]; a != nil {
					r.StepIfChanged(a, instance.Sighted{Handle: handle, Alive: alive})
				}
			})
		})
	}
	if a.SightAt().After(now) {
		r.WakeAt(a, a.SightAt())
	}
}

func (r *Handle) acceptsConnections(ports []api.PortBinding) bool {
	ctx, cancel := watchdog.WithTimeout(r.calls, outageInterval/2)
	defer cancel()
	return slices.ContainsFunc(ports, func(p api.PortBinding) bool {
		address := net.JoinHostPort(r.cfg.Node.Describe().PortAddress(), strconv.Itoa(p.Host))
		return r.cfg.Probe(ctx, &api.Check{Type: api.CheckTCP}, address) == "" && ctx.Err() == nil
	})
}

// wake signals a channel with a buffer of one, unless a signal is already waiting there.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
