package volume

import (
	"cmp"
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/internal/lib/restic"
	"cube/internal/lib/rpc"
	"cube/internal/lib/signal"
)

var errEmpty = errors.New("the volume is empty: check that its disk is mounted, and that the task writes to it")

// Backup carries out an order to back up a volume.
type Backup struct {
	Order      rpc.BackupOrder
	Repository restic.Repository
	Progress   func(api.VolumeBackupProgress)
}

// PauseFunc pauses a volume's writers until resume is called, or the context of the backup is done. resume returns an
// error unless they were paused all the time.
type PauseFunc func() (resume func() error, err error)

// Files backs up the files in dir while they are in use. Unless the policy forbids it, it then pauses the writers and
// copies what has changed. The caller must cancel ctx afterward.
func (b Backup) Files(ctx context.Context, dir string, pause PauseFunc) (*rpc.BackupResult, error) {
	if dir = resolve(dir); isEmpty(dir) {
		return nil, errEmpty
	}
	first := b.pass(api.BackupCopying)
	first.Changing = true
	if o := b.Order; o.Parent != "" && touchChanged(ctx, dir, o.ParentFlushed, o.ParentFinished) == nil {
		first.Parent = o.Parent
	}
	signal.Pause(ctx, 2*clockTick) // so that the files just touched don't count as changed again
	result := &rpc.BackupResult{Flushed: time.Now()}
	if err := flush(dir); err != nil {
		return nil, err
	}
	summary, err := b.Repository.BackUp(ctx, dir, func(ctx context.Context, run *restic.Backup) error {
		summary, err := run.Run(ctx, first)
		if err == nil && !b.Order.Policy.NoPause {
			second := b.pausedPass(ctx, dir, pause, &result.Paused)
			if touchChanged(ctx, dir, result.Flushed, time.Now()) == nil {
				second.Parent = summary.Snapshot
			}
			summary, err = run.Run(ctx, second)
		}
		if err != nil || summary.Files == 0 {
			return cmp.Or(err, errEmpty)
		}
		result.Root, err = readRoot(dir)
		return err
	})
	return complete(result, summary, err)
}

func (b Backup) pass(stage api.VolumeBackupStage) restic.Pass {
	return restic.Pass{Exclude: []string{lostAndFound, restoreDir}, Progress: func(copied, total int64) {
		b.Progress(api.VolumeBackupProgress{Stage: stage, Copied: copied, Total: total})
	}}
}

func (b Backup) pausedPass(ctx context.Context, dir string, pause PauseFunc, took *time.Duration) restic.Pass {
	var resume func() error
	var start, still time.Time
	p := b.pass(api.BackupPaused)
	p.Progress(0, 0)
	p.Before = func() (err error) {
		resume, err = pause()
		start = time.Now()
		if err == nil && stampingOf(dir) == stampsOnFlush {
			err = flush(dir)
		}
		still = time.Now()
		return err
	}
	p.After = func() error {
		changed := checkUnchanged(ctx, dir, still)
		err := resume()
		*took = time.Since(start)
		return cmp.Or(err, changed)
	}
	return p
}

func complete(r *rpc.BackupResult, s restic.Summary, err error) (*rpc.BackupResult, error) {
	if err != nil {
		return nil, err
	}
	r.Snapshot = s.Snapshot
	r.Files, r.Size, r.Added = s.Files, s.Size, s.Added
	r.Finished = time.Now()
	return r, nil
}
