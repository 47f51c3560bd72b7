package volumebackup

import (
	"context"

	"cube/internal/lib/share"
)

// readers keeps deletions away from restores and downloads. Those may run during a backup, which only adds files. The
// zero value is ready to use.
type readers struct {
	pool share.Pool // by repository; a reader takes one unit, and a deletion takes allUnits
}

const allUnits = 1 << 30

func unitsLeft(taken, _, n int64) bool { return taken+n <= allUnits }

// read runs work once no deletion is running in the repository.
func (r *readers) read(ctx context.Context, repository string, work func() error) error {
	return withPoolUnit(ctx, &r.pool, repository, unitsLeft, work)
}

// unlessRead runs a deletion, or leaves it to the next backup if somebody is reading.
func (r *readers) unlessRead(repository string, deletion func() error) error {
	if !r.pool.Take(repository, allUnits, unitsLeft) {
		return nil
	}
	defer r.pool.Release(repository, allUnits)
	return deletion()
}
