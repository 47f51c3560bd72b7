package fake

import (
	"context"
	"errors"

	"cube/api/reason"
	"cube/client/driver"
)

var _ driver.Engine = (*Driver)(nil)

// Crash is like Break, but all instances die with the engine.
func (e *Engine) Crash() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.broken = "the engine has crashed"
	for _, o := range e.owners {
		for _, i := range o.instances {
			if i.exit == nil {
				e.end(i, driver.Exit{Code: 255, KilledBy: reason.EngineDied}) // Recover reports the exit.
			}
		}
	}
}

// Freeze makes all calls block until Recover is called or their context is done. Instances keep running.
func (e *Engine) Freeze() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.frozen == nil {
		e.frozen = make(chan struct{})
	}
}

// LoseRules makes starts fail as they do after a firewall reload.
func (e *Engine) LoseRules() { e.noRules.Store(true) }

// Recover undoes Break, Crash, Freeze and LoseRules, and reports the exits that have happened meanwhile.
func (e *Engine) Recover() {
	e.mu.Lock()
	e.broken = ""
	e.noRules.Store(false)
	if e.frozen != nil {
		close(e.frozen)
		e.frozen = nil
	}
	exits := e.unreported
	e.unreported = nil
	e.mu.Unlock()
	for _, notify := range exits {
		notify()
	}
}

// Ping implements driver.Engine.
func (d *Driver) Ping(ctx context.Context) error {
	e := d.engine
	e.mu.Lock()
	frozen, broken := e.frozen, e.broken
	e.mu.Unlock()
	if broken != "" {
		return errors.New(broken)
	}
	if frozen != nil {
		select {
		case <-frozen:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Alive implements driver.Engine.
func (d *Driver) Alive(h driver.Handle) bool {
	d.engine.mu.Lock()
	defer d.engine.mu.Unlock()
	i := d.find(h)
	return i != nil && i.exit == nil
}
