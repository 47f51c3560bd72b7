package fake

import (
	"context"
	"errors"
	"time"

	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/lib/signal"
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

// SlowStarts makes each further start take a turn that lasts for the given time, as Docker's starts do. Zero undoes it.
func (e *Engine) SlowStarts(each time.Duration) { e.startTime.Store(int64(each)) }

func (e *Engine) takeTurn(ctx context.Context, turn driver.Turn) error {
	if e.startTime.Load() == 0 {
		return nil
	}
	if err := turn.Take(ctx); err != nil {
		return err
	}
	if err := turn.Commit(ctx); err != nil {
		return err
	}
	signal.Pause(ctx, time.Duration(e.startTime.Load()))
	return ctx.Err()
}

// SlowAnswers delays all calls by the given time, including pings. Zero undoes it.
func (e *Engine) SlowAnswers(each time.Duration) { e.answerTime.Store(int64(each)) }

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
	if delay := time.Duration(e.answerTime.Load()); delay > 0 && !signal.Pause(ctx, delay) {
		return ctx.Err()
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
