package client

import "sync"

// mailbox is an unbounded queue of functions for the runner to call. Adding a function never blocks.
type mailbox struct {
	wake chan struct{} // signals that the queue may be non-empty

	mu    sync.Mutex // guards queue
	queue []func()
}

func (m *mailbox) put(f func()) {
	m.mu.Lock()
	m.queue = append(m.queue, f)
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *mailbox) take() []func() {
	m.mu.Lock()
	defer m.mu.Unlock()
	q := m.queue
	m.queue = nil
	return q
}
