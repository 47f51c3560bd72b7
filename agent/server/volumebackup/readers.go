package volumebackup

import (
	"context"
	"math"
	"sync"

	"golang.org/x/sync/semaphore"
)

// readers keeps deletions away from restores and downloads. Those may run during a backup, which only adds files. The
// zero value is ready to use.
type readers struct {
	locks sync.Map // *semaphore.Weighted by repository; a reader takes one unit, and a deletion takes allUnits
}

const allUnits = math.MaxInt64

func (r *readers) lock(repository string) *semaphore.Weighted {
	lock, _ := r.locks.LoadOrStore(repository, semaphore.NewWeighted(allUnits))
	return lock.(*semaphore.Weighted)
}

// read runs work once no deletion is running in the repository.
func (r *readers) read(ctx context.Context, repository string, work func() error) error {
	lock := r.lock(repository)
	if err := lock.Acquire(ctx, 1); err != nil {
		return context.Cause(ctx)
	}
	defer lock.Release(1)
	return work()
}

// unlessRead runs a deletion, or leaves it to the next backup if somebody is reading.
func (r *readers) unlessRead(repository string, deletion func() error) error {
	lock := r.lock(repository)
	if !lock.TryAcquire(allUnits) {
		return nil
	}
	defer lock.Release(allUnits)
	return deletion()
}
