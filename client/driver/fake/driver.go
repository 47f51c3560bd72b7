package fake

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

// Name is the name of this driver in task files.
const Name = "fake"

// Driver is a view of an Engine scoped to a single owner.
type Driver struct {
	engine *Engine
	owner  driver.Owner
}

var _ driver.Driver = (*Driver)(nil)

func (d *Driver) Name() string { return Name }

// Fingerprint reports the engine as healthy if it responds.
func (d *Driver) Fingerprint(ctx context.Context) api.DriverInfo {
	if err := d.Ping(ctx); err != nil {
		return api.DriverInfo{Detected: true, Reason: err.Error()}
	}
	if d.engine.noRules.Load() {
		return api.DriverInfo{Detected: true, Fault: api.FaultFirewall, Reason: "no firewall rules"}
	}
	return api.DriverInfo{Detected: true, Healthy: true}
}

// CheckOptions validates a script.
func (d *Driver) CheckOptions(options map[string]any) error {
	return api.CheckOptions(Name, options)
}

// injectFaults applies the faults that tests have injected with Hang and Break.
func (d *Driver) injectFaults(ctx context.Context, op string, key driver.Key) error {
	e := d.engine
	e.mu.Lock()
	waiting := e.waiting
	e.mu.Unlock()
	if waiting != nil {
		if c := waiting(op, key); c != nil {
			select {
			case <-c:
			case <-ctx.Done():
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return d.Ping(ctx)
}

// Start starts an instance after the script's start_delay.
func (d *Driver) Start(
	ctx context.Context, c *driver.Config, progress driver.Progress,
) (driver.Handle, time.Time, error) {
	none := func(err error) (driver.Handle, time.Time, error) { return driver.Handle{}, time.Time{}, err }
	if err := d.injectFaults(ctx, "start", c.Key); err != nil {
		return none(err)
	}
	s, err := parse(c.Options)
	if err != nil {
		return none(&driver.StartError{Failure: model.FailureStart, Permanent: true, Err: err})
	}
	if d.engine.noRules.Load() {
		return none(&driver.StartError{Failure: model.FailureEngine, Err: errors.New("no firewall rules")})
	}
	if s.startDelay > 0 {
		progress("waiting for " + s.startDelay.String())
		if !signal.Pause(ctx, s.startDelay) {
			return none(ctx.Err())
		}
	}
	if err := d.engine.takeTurn(ctx, c.Turn()); err != nil {
		return none(err)
	}
	if c.Console != nil {
		close(c.Console.Drained) // A simulated program writes nothing to its console.
	}
	return d.engine.start(d.owner, c, s)
}

// start creates an instance or adopts an existing one with the same key.
func (e *Engine) start(name driver.Owner, c *driver.Config, s script) (driver.Handle, time.Time, error) {
	var notify func()
	defer func() {
		if notify != nil {
			notify()
		}
	}()
	e.mu.Lock()
	defer e.mu.Unlock()
	o := e.ownerState(name)
	if i := o.instances[c.Key]; i != nil {
		if i.job == c.Job && i.task == c.Task && i.version == c.Version {
			return i.handle(), i.started, nil
		}
		if i.exit == nil {
			notify = e.end(i, killed())
		}
		e.forget(i)
	}
	if s.startError != "" {
		return driver.Handle{}, time.Time{}, &driver.StartError{Failure: model.FailureStart,
			Err: errors.New(s.startError)}
	}
	for _, p := range c.Ports {
		if e.ports[p.Host] {
			return driver.Handle{}, time.Time{}, &driver.StartError{Failure: model.FailurePortTaken, Port: p.Host,
				Err: api.Errorf(api.CodeConflict, "port %d (%s) is in use by another program", p.Host, p.Label)}
		}
	}
	if c.NetworkOf != "" && !o.isRunning(c.NetworkOf) {
		return driver.Handle{}, time.Time{}, &driver.StartError{Failure: model.FailureStart,
			Err: fmt.Errorf("cannot join the network of %s: it is not running", c.NetworkOf)}
	}
	e.serial++
	i := &instance{owner: o, key: c.Key, serial: e.serial, job: c.Job, task: c.Task, version: c.Version,
		script: e.scripts.share(s), started: time.Now().Round(0)}
	o.instances[c.Key] = i
	if s.runFor >= 0 {
		x := driver.Exit{Code: s.exitCode}
		if s.oom {
			x = killed()
			x.OOM = true
		}
		e.scheduleExit(i, s.runFor, x)
	}
	return i.handle(), i.started, nil
}

// find returns the instance with the given handle, or nil if it no longer exists. The caller must hold the engine's mu.
func (d *Driver) find(h driver.Handle) *instance {
	if o := d.engine.owners[d.owner]; o != nil {
		if i := o.instances[h.Key]; i != nil && i.handle() == h {
			return i
		}
	}
	return nil
}

// Stop stops an instance according to its script.
func (d *Driver) Stop(ctx context.Context, h driver.Handle, signal string, timeout time.Duration) (bool, error) {
	if err := d.injectFaults(ctx, "stop", h.Key); err != nil {
		return false, err
	}
	e := d.engine
	e.mu.Lock()
	i := d.find(h)
	if i == nil || i.exit != nil {
		e.mu.Unlock()
		return false, nil
	}
	if signal == "SIGKILL" || !i.script.ignoreSignal {
		x := driver.Exit{Code: i.script.exitCode}
		if signal == "SIGKILL" {
			x = killed()
		}
		notify := e.end(i, x)
		e.mu.Unlock()
		notify()
		return false, nil
	}
	gone := i.wait()
	e.mu.Unlock()
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case <-gone:
		return false, nil
	case <-ctx.Done():
		return false, ctx.Err()
	case <-t.C:
		_, err := d.Stop(ctx, h, "SIGKILL", 0)
		return err == nil, err
	}
}

// Remove deletes an exited instance but retains its output.
func (d *Driver) Remove(ctx context.Context, h driver.Handle) error {
	if err := d.injectFaults(ctx, "remove", h.Key); err != nil {
		return err
	}
	e := d.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	i := d.find(h)
	if i == nil {
		return nil
	}
	if i.exit == nil {
		return api.Errorf(api.CodeConflict, "instance %s is still running: stop it first", h.Data)
	}
	if i.script.lines > 0 {
		if i.owner.kept == nil {
			i.owner.kept = map[source][]instanceOutput{}
		}
		from := source{h.Key.Allocation, h.Key.Part}
		i.owner.kept[from] = append(i.owner.kept[from], i.written())
	}
	e.forget(i)
	return nil
}

// List returns the owner's instances, sorted by key.
func (d *Driver) List(ctx context.Context) ([]driver.Instance, error) {
	if err := d.injectFaults(ctx, "list", driver.Key{}); err != nil {
		return nil, err
	}
	d.engine.mu.Lock()
	defer d.engine.mu.Unlock()
	return d.engine.list(d.owner), nil
}

// Watch reports exits of the owner's instances until ctx is done.
func (d *Driver) Watch(ctx context.Context, ended func(driver.Handle, driver.Exit)) error {
	e := d.engine
	w := &watch{ended: ended}
	e.mu.Lock()
	o := e.ownerState(d.owner)
	o.watches = append(o.watches, w)
	before := e.list(d.owner)
	e.mu.Unlock()
	for _, i := range before {
		if i.Exit != nil {
			ended(i.Handle, *i.Exit)
		}
	}
	<-ctx.Done()
	e.mu.Lock()
	defer e.mu.Unlock()
	o.watches = slices.DeleteFunc(o.watches, func(x *watch) bool { return x == w })
	return ctx.Err()
}

// Logs returns the lines that the scripts have printed.
func (d *Driver) Logs(ctx context.Context, allocation api.ID, r api.LogRequest) (io.ReadCloser, error) {
	e := d.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	l := &stream{ctx: ctx, closed: make(chan struct{})}
	var all []instanceOutput
	if o := e.owners[d.owner]; o != nil {
		all = slices.Clone(o.kept[source{allocation, r.Part}])
		for _, in := range e.list(d.owner) {
			if in.Handle.Key.Allocation != allocation || in.Handle.Key.Part != r.Part {
				continue
			}
			i := o.instances[in.Handle.Key]
			all = append(all, i.written())
			followed := r.Follow && r.Runs.Contains(i.key.Run())
			if i.exit == nil && followed {
				l.until = i.wait()
			}
		}
	}
	text, err := output(all, r)
	l.text = strings.NewReader(text)
	return l, err
}

// Usage returns the script's use_cpu and use_memory.
func (d *Driver) Usage(ctx context.Context, h driver.Handle) (driver.Usage, error) {
	if err := d.injectFaults(ctx, "usage", h.Key); err != nil {
		return driver.Usage{}, err
	}
	e := d.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	i := d.find(h)
	if i == nil || i.exit != nil {
		return driver.Usage{}, api.Errorf(api.CodeConflict, "instance %s is not running", h.Data)
	}
	now := time.Now()
	return driver.Usage{CPU: now.Sub(i.started) * time.Duration(i.script.uses.CPU) / 1000,
		Memory: i.script.uses.Memory << 20, At: now}, nil
}

// Close does nothing.
func (d *Driver) Close() error { return nil }

// stream reads the output of an allocation's instances. It reaches EOF when the last instance exits.
type stream struct {
	ctx   context.Context
	text  *strings.Reader
	until <-chan struct{} // closed when the instance exits; nil if there is nothing to wait for

	once   sync.Once
	closed chan struct{}
}

func (s *stream) Read(p []byte) (int, error) {
	if s.text.Len() > 0 || s.until == nil {
		return s.text.Read(p)
	}
	select {
	case <-s.until:
		return 0, io.EOF
	case <-s.closed:
		return 0, io.ErrClosedPipe
	case <-s.ctx.Done():
		return 0, s.ctx.Err()
	}
}

func (s *stream) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// Signal implements driver.Driver. Simulated programs ignore the signal.
func (d *Driver) Signal(ctx context.Context, h driver.Handle, _ string) error {
	return d.injectFaults(ctx, "signal", h.Key)
}
