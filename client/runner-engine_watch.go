package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"cube/api"
	"cube/client/check"
	"cube/client/driver"
	"cube/client/instance"
	"cube/internal/lib/signal"
)

const (
	// pingInterval is how often a working engine is asked. A failed start or check asks at once.
	pingInterval = 5 * time.Second
	// pingTimeout tells a hung engine from one that is busy starting dozens of containers.
	pingTimeout = 10 * time.Second
	// outageInterval is how often the client looks for the engine and its instances during an outage.
	outageInterval = 2 * time.Second
)

// watchEngine notices when a driver's engine fails and recovers, until ctx is done.
func (r *runnerHandle) watchEngine(ctx context.Context, d *managedDriver) {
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
func (r *runnerHandle) pingEngine(ctx context.Context, d *managedDriver) {
	if d == nil || d.down.Load() {
		return
	}
	if err := r.ping(ctx, d); err != nil && ctx.Err() == nil {
		_ = r.postAndWait(ctx, func(r *runner) { r.beginOutage(d, err) }) // only fails at shutdown
	}
}

// enginePing returns a function that begins an outage if the allocation's engine or the disk doesn't respond. Call it
// before posting a failure that the engine may have caused.
func (r *runner) enginePing(a *instance.Allocation) func(*runnerHandle) {
	d := r.drivers[a.Driver()]
	return func(r *runnerHandle) { r.pingEngine(r.calls, d) }
}

// engineDown reports whether the allocation's driver has an outage.
func (r *runner) engineDown(a *instance.Allocation) bool {
	d := r.drivers[a.Driver()]
	return d != nil && d.down.Load()
}

// ping returns why the driver can't work. No driver can start an instance without the disk.
func (r *runnerHandle) ping(ctx context.Context, d *managedDriver) error {
	if r.cfg.Saver != nil && r.cfg.Saver.stalled() {
		return errDiskStalled
	}
	if d.engine == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return d.engine.Ping(ctx)
}

// tryRecovery ends the outage if the engine can list its containers again.
func (r *runnerHandle) tryRecovery(ctx context.Context, d *managedDriver) {
	if r.ping(ctx, d) != nil {
		return
	}
	at := time.Now()
	if found, err := d.List(ctx); err == nil {
		_ = r.postAndWait(ctx, func(r *runner) { r.endOutage(d, found, at) }) // only fails at shutdown
	}
}

func (r *runner) beginOutage(d *managedDriver, cause error) {
	if d.down.Swap(true) {
		return
	}
	d.diskStalled = errors.Is(cause, errDiskStalled)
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
		r.cfg.Node.setOutage(d.Name(), cause)
	}
}

func (r *runner) endOutage(d *managedDriver, found []driver.Instance, at time.Time) {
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
			r.handle(a, instance.EngineBack{Found: instances[id], At: at})
		}
	}
	r.cfg.Node.setOutage(d.Name(), nil)
}

// advanceOutage looks for an instance whose engine is down. Its checks go on as well, except for commands.
func (r *runner) advanceOutage(a *instance.Allocation, now time.Time) {
	if a.Outage() == instance.OutageNone || !a.HasInstance() {
		return
	}
	if d := r.drivers[a.Driver()]; d != nil && d.engine != nil && !now.Before(a.SightAt()) {
		note(a, instance.Sighting{Next: now.Add(outageInterval)})
		handle, ports := a.Instance(), a.Ports()
		r.spawn(func(r *runnerHandle) {
			// The agent can't see the processes of an engine on another machine, or from inside a container.
			alive := d.engine.Alive(handle)
			if _, hasSockets := d.Driver.(driver.SocketLister); hasSockets && !alive {
				alive = r.acceptsConnections(ports)
			}
			r.post(func(r *runner) {
				if a := r.allocs[handle.Key.Allocation]; a != nil {
					r.handleIfChanged(a, instance.Sighted{Handle: handle, Alive: alive})
				}
			})
		})
	}
	if a.SightAt().After(now) {
		r.wakeAt(a, a.SightAt())
	}
}

func (r *runnerHandle) acceptsConnections(ports []api.PortBinding) bool {
	ctx, cancel := context.WithTimeout(r.calls, outageInterval/2)
	defer cancel()
	return slices.ContainsFunc(ports, func(p api.PortBinding) bool {
		target := check.Target{Address: net.JoinHostPort(r.cfg.Node.describe().PortAddress(), strconv.Itoa(p.Host))}
		return r.cfg.Probe(ctx, &api.Check{Type: api.CheckTCP}, target) == "" && ctx.Err() == nil
	})
}

// wake signals a channel with a buffer of one, unless a signal is already waiting there.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
