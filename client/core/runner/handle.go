package runner

import (
	"context"
	"sync"
	"sync/atomic"

	"cube/api"
)

// Handle is all that other goroutines get of the runner. It reaches the allocations only by posting functions. It is
// safe for concurrent use, but its methods that wait would deadlock on the runner goroutine.
type Handle struct{ *shared }

// Done returns a channel that is closed when the runner has stopped.
func (r *Handle) Done() <-chan struct{} { return r.done }

// Post queues f to run on the runner goroutine and returns immediately. Functions run in the order they were posted.
func (r *Handle) Post(f func(*Loop)) { r.mail.put(f) }

// PostAndWait runs f on the runner goroutine and waits for it to return. If it returns an error, f has not run and
// never will, so f may write to the caller's variables.
func (r *Handle) PostAndWait(ctx context.Context, f func(*Loop)) (err error) {
	var decided atomic.Bool // set by whichever comes first: f starts, or the caller gives up
	called := make(chan struct{})
	r.Post(func(r *Loop) {
		if !decided.Swap(true) {
			f(r)
			close(called)
		}
	})
	select {
	case <-called:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-r.done:
		err = api.Errorf(api.CodeUnavailable, "the client has shut down")
	}
	if !decided.Swap(true) {
		return err
	}
	<-called
	return nil
}

// mailbox is an unbounded queue of functions for the runner to call. Adding a function never blocks.
type mailbox struct {
	wake chan struct{} // signals that the queue may be non-empty

	mu    sync.Mutex // guards queue
	queue []func(*Loop)
}

func (m *mailbox) put(f func(*Loop)) {
	m.mu.Lock()
	m.queue = append(m.queue, f)
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *mailbox) take() []func(*Loop) {
	m.mu.Lock()
	defer m.mu.Unlock()
	q := m.queue
	m.queue = nil
	return q
}
