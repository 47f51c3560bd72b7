package volumebackup

import (
	"context"
	"sync"
	"time"

	"cube/internal/lib/signal"
)

// readers keeps deletions away from restores and downloads. Those may run during a backup, which only adds files. The
// zero value is ready to use.
type readers struct {
	mu      sync.Mutex
	count   map[string]int // by repository; -1 during a deletion
	changed signal.Broadcast
}

// read runs work once no deletion is running in the repository.
func (r *readers) read(ctx context.Context, repository string, work func() error) error {
	for {
		changed := r.changed.Wait()
		if r.enter(repository, 1) {
			defer r.leave(repository, 1)
			return work()
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return context.Cause(ctx)
		}
	}
}

// unlessRead runs a deletion, or leaves it to the next backup if somebody is reading.
func (r *readers) unlessRead(repository string, deletion func() error) error {
	if !r.enter(repository, -1) {
		return nil
	}
	defer r.leave(repository, -1)
	return deletion()
}

func (r *readers) enter(repository string, n int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if count := r.count[repository]; count < 0 || (count > 0 && n < 0) {
		return false
	}
	if r.count == nil {
		r.count = map[string]int{}
	}
	r.count[repository] += n
	return true
}

func (r *readers) leave(repository string, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count[repository] -= n; r.count[repository] == 0 {
		delete(r.count, repository)
	}
	r.changed.Notify()
}
