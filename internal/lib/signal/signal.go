// Package signal wakes goroutines waiting for something to change.
package signal

import (
	"context"
	"sync"
	"time"

	"cube/api"
)

// Broadcast wakes all goroutines waiting for a change. To avoid missing a change, call Wait before you read the data.
// The zero value is ready to use. It is safe for concurrent use.
type Broadcast struct {
	mu sync.Mutex
	ch chan struct{}
}

// Wait returns a channel that is closed by the next call to Notify.
func (b *Broadcast) Wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// Notify wakes all waiting goroutines.
func (b *Broadcast) Notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// Wait blocks until the channel is closed, the deadline passes or ctx is done. A zero deadline means no deadline. It
// returns false if ctx is done.
func Wait(ctx context.Context, changed <-chan struct{}, deadline time.Time) bool {
	var timer <-chan time.Time
	if !deadline.IsZero() {
		t := time.NewTimer(time.Until(deadline))
		defer t.Stop()
		timer = t.C
	}
	select {
	case <-changed:
	case <-timer:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Pause waits for d. It returns false if ctx is done.
func Pause(ctx context.Context, d time.Duration) bool { return Wait(ctx, nil, time.Now().Add(d)) }

// retryDelay is the delay before retrying a rejected request. The delay is short because the right server is usually
// discovered quickly.
const retryDelay = 50 * time.Millisecond

// Retry calls try repeatedly until try returns done. Between calls, Retry waits for a change notification. If try sent
// a request, the wait is capped at retryDelay. Retry returns false if ctx is done or the timeout expires. The timeout
// starts after the first call, which may be a long poll. A later call that outlasts the timeout resets it.
func Retry(ctx context.Context, timeout time.Duration, changed func() <-chan struct{},
	try func() (done, attempted bool)) bool {
	var deadline time.Time
	for {
		change := changed()
		began := time.Now()
		done, attempted := try()
		if done {
			return true
		}
		now := time.Now()
		if deadline.IsZero() || now.Sub(began) >= timeout {
			deadline = now.Add(timeout)
		}
		next := deadline
		if attempted {
			next = api.Earliest(next, now.Add(retryDelay))
		}
		if !Wait(ctx, change, next) || !time.Now().Before(deadline) {
			return false
		}
	}
}
