package driver

import (
	"context"
	"fmt"
	"sync"
)

// Locks provides per-instance locking so that drivers can operate on different instances concurrently. The zero value
// is ready to use.
type Locks struct {
	mu    sync.Mutex
	locks map[Key]*lock
}

// lock is a cancelable mutex, acquired by sending to the token channel. The users field is a reference count of the
// holder and waiters, guarded by Locks.mu.
type lock struct {
	token chan struct{}
	users int
}

// Lock acquires the lock for k, blocking until it is available or ctx is done. The caller must call unlock exactly
// once.
func (l *Locks) Lock(ctx context.Context, k Key) (unlock func(), err error) {
	l.mu.Lock()
	if l.locks == nil {
		l.locks = map[Key]*lock{}
	}
	entry := l.locks[k]
	if entry == nil {
		entry = &lock{token: make(chan struct{}, 1)}
		l.locks[k] = entry
	}
	entry.users++
	l.mu.Unlock()

	select {
	case entry.token <- struct{}{}:
		return func() { <-entry.token; l.release(k, entry) }, nil
	case <-ctx.Done():
		l.release(k, entry)
		return nil, fmt.Errorf("failed to acquire instance lock: %w", ctx.Err())
	}
}

func (l *Locks) release(k Key, entry *lock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entry.users--
	if entry.users == 0 {
		delete(l.locks, k)
	}
}
