package identity

import (
	"container/list"
	"context"
	"sync"
)

// handshakeQueue is a semaphore for handshakes. Handshakes that have already started go first, followed by the newest
// waiting handshakes.
//
// If handshakes were served in arrival order, an overloaded server would only work on those that are about to time out.
// None would finish, and the retries would keep the queue full forever. The newest handshake has the most time left, so
// the server keeps making progress. Handshakes that time out in the queue cost the server nothing (Maurer, "Fail at
// Scale", ACM Queue 2015).
type handshakeQueue struct {
	mu             sync.Mutex
	free           int
	started, fresh list.List // waiters of type chan struct{}, newest first
}

// acquire blocks until it is the caller's turn or ctx is done. If it returns nil, the caller must call release.
func (q *handshakeQueue) acquire(ctx context.Context, started bool) error {
	waiting := &q.fresh
	if started {
		waiting = &q.started
	}
	q.mu.Lock()
	if q.free > 0 {
		q.free--
		q.mu.Unlock()
		return nil
	}
	turn := make(chan struct{})
	entry := waiting.PushFront(turn)
	q.mu.Unlock()

	select {
	case <-turn:
		return nil
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-turn: // The semaphore was acquired just as ctx was canceled, so the caller must still call release.
		return nil
	default:
		waiting.Remove(entry)
		return ctx.Err()
	}
}

func (q *handshakeQueue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, waiting := range []*list.List{&q.started, &q.fresh} {
		if next := waiting.Front(); next != nil {
			close(waiting.Remove(next).(chan struct{}))
			return
		}
	}
	q.free++
}
