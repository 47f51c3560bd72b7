// Package watchdog has timeouts that only count the time in which this process runs. When a host pauses a virtual
// machine, an ordinary timeout fires as soon as the machine resumes, before the other side has had a chance to answer.
package watchdog

import (
	"context"
	"errors"
	"sync"
	"time"
)

// steps is the number of parts into which a limit is cut. A pause of any length uses up only one of them.
const steps = 10

// Timer calls a function once its limit has passed. It is safe for concurrent use.
type Timer struct {
	expired func()

	mu    sync.Mutex // guards the fields below
	timer *time.Timer
	round uint64 // tells a step that has already fired that the Timer was stopped or reset
}

// AfterFunc is like time.AfterFunc.
func AfterFunc(limit time.Duration, expired func()) *Timer {
	t := &Timer{expired: expired}
	t.Reset(limit)
	return t
}

// Reset starts counting again, even if the Timer has expired or was stopped.
func (t *Timer) Reset(limit time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stop()
	t.count(limit, steps)
}

// Stop ends the count. It doesn't wait for a function that has already begun.
func (t *Timer) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stop()
}

func (t *Timer) stop() {
	t.round++
	if t.timer != nil {
		t.timer.Stop()
	}
}

// count waits for the next of the remaining steps. The caller must hold mu.
func (t *Timer) count(left time.Duration, remaining int) {
	round, step := t.round, left/time.Duration(remaining)
	t.timer = time.AfterFunc(step, func() {
		t.mu.Lock()
		current := t.round == round
		if current && remaining > 1 {
			t.count(left-step, remaining-1)
		}
		t.mu.Unlock()
		if current && remaining == 1 {
			t.expired()
		}
	})
}

// WithTimeout is like context.WithTimeout, but the context has no Deadline.
func WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	t := AfterFunc(limit, func() { cancel(context.DeadlineExceeded) })
	return timeoutContext{ctx}, func() {
		t.Stop()
		cancel(nil)
	}
}

// timeoutContext reports its expiry as the standard library's contexts do.
type timeoutContext struct{ context.Context }

func (c timeoutContext) Err() error {
	err := c.Context.Err()
	if err != nil && errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}
