package volumestore

import (
	"cmp"
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/restic"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

var errEmpty = errors.New("the volume is empty: check that its disk is mounted, and that the task writes to it")

// Backup carries out an order to back up a volume.
type Backup struct {
	Order      rpc.BackupOrder
	Count      uint64 // see Store.CountBackup
	Repository restic.Repository
	Progress   func(api.VolumeBackupProgress)
	Spool      string // the name of a temporary file for the changes that wait for their upload
}

// Files backs up the files in dir while they are in use. Unless the policy forbids it, it then pauses the writers and
// copies what has changed. The pause never waits for the store. The caller must cancel ctx afterward.
func (b Backup) Files(ctx context.Context, dir string, pause *Pause) (*rpc.BackupResult, error) {
	dir = resolve(dir)
	if isEmpty(dir) {
		return nil, errEmpty
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	f := &fileBackup{Backup: b, dir: dir, pause: pause, spool: newSpool(b.Repository.Handler, b.Spool, abort)}
	b.Repository.Handler = f.spool
	var summary restic.Summary
	err := f.spool.serveWhile(ctx, func() (err error) {
		summary, err = b.Repository.BackUp(ctx, dir, f.runPasses)
		return err
	})
	return b.finishResult(&f.result, summary, err)
}

// fileBackup is a call to Files.
type fileBackup struct {
	Backup
	dir    string
	pause  *Pause
	spool  *spool
	result rpc.BackupResult
}

func (f *fileBackup) runPasses(ctx context.Context, run *restic.Backup) error {
	summary, err := f.livePass(ctx, run, f.Order.Parent, f.Order.ParentFlushed, f.Order.ParentFinished)
	if err == nil && summary.Files > 0 && !f.Order.Policy.NoPause {
		summary, err = f.catchUp(ctx, run, summary.Snapshot)
	}
	if err != nil || summary.Files == 0 {
		return cmp.Or(err, errEmpty)
	}
	f.result.Root, err = readRoot(f.dir)
	if err != nil {
		return err
	}
	f.Progress(api.VolumeBackupProgress{Stage: api.BackupUploading})
	return f.spool.upload(ctx)
}

// catchUp copies what has changed since the first pass, the last of it in a pause.
func (f *fileBackup) catchUp(ctx context.Context, run *restic.Backup, parent string) (restic.Summary, error) {
	if err := f.pause.reach(stepUploaded); err != nil {
		return restic.Summary{}, err
	}
	// Much may have changed during the upload. A second pass catches up at the disk's speed, which leaves little for
	// the pause. It also brings the directories that the last pass needs into restic's cache.
	f.spool.holdsPacks.Store(true)
	summary, err := f.livePass(ctx, run, parent, f.result.Flushed, time.Now())
	if err != nil {
		return restic.Summary{}, err
	}
	if err := f.pause.reach(stepCaughtUp); err != nil {
		return restic.Summary{}, err
	}
	return f.pausedPass(ctx, run, summary.Snapshot)
}

// livePass copies the files while they change. The times are those of the parent snapshot.
func (f *fileBackup) livePass(ctx context.Context, run *restic.Backup, parent string,
	flushed, finished time.Time) (restic.Summary, error) {
	p := f.pass(api.BackupCopying)
	p.Changing = true
	if parent != "" && touchChanged(ctx, f.dir, flushed, finished) == nil {
		p.Parent = parent
	}
	signal.Pause(ctx, 2*clockTick) // so that the files just touched don't count as changed again
	f.result.Flushed = time.Now()
	if err := dirtree.Flush(f.dir); err != nil {
		return restic.Summary{}, err
	}
	return run.Run(ctx, p)
}

func (f *fileBackup) pausedPass(ctx context.Context, run *restic.Backup, parent string) (restic.Summary, error) {
	var start, still time.Time
	p := f.pass(api.BackupPaused)
	if touchChanged(ctx, f.dir, f.result.Flushed, time.Now()) == nil {
		p.Parent = parent
	}
	p.Progress(0, 0)
	p.Before = func() (err error) {
		f.spool.offline.Store(true)
		f.result.Moment, err = f.pause.begin()
		start = time.Now()
		if err == nil && stampingOf(f.dir) == stampsOnFlush {
			err = dirtree.Flush(f.dir)
		}
		still = time.Now()
		return err
	}
	p.After = func() error {
		changed := checkUnchanged(ctx, f.dir, still)
		err := f.pause.end()
		f.result.Paused = time.Since(start)
		f.spool.offline.Store(false)
		return cmp.Or(err, changed)
	}
	return run.Run(ctx, p)
}

func (b Backup) pass(stage api.VolumeBackupStage) restic.Pass {
	exclude := append([]string{lostAndFound, restoreDir}, b.Order.Exclude...)
	return restic.Pass{Exclude: exclude, Progress: func(copied, total int64) {
		b.Progress(api.VolumeBackupProgress{Stage: stage, Copied: copied, Total: total})
	}}
}

func (b Backup) finishResult(r *rpc.BackupResult, s restic.Summary, err error) (*rpc.BackupResult, error) {
	if err != nil {
		return nil, err
	}
	r.Snapshot = s.Snapshot
	r.Count = b.Count
	r.Files, r.Size = s.Files, s.Size
	r.Finished = time.Now()
	return r, nil
}
