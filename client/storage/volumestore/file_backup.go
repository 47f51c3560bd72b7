package volumestore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"runtime"
	"time"

	"cube/api"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/restic"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

var errEmpty = errors.New("the volume is empty: check that its disk is mounted, and that the task writes to it. If its files are gone, see 'cube volume backup list'. If it needs no backups, set backup = false")

const (
	// A pause copies this much in about a tenth of a second. restic takes larger changes while the writers run.
	fewChanges     = 1000
	fewChangesSize = 32 << 20
	// Beyond this, restic is about as fast in the pause as copying is, and needs less room.
	maxCopies     = 20000
	maxCopiesSize = 1 << 30
)

// Files backs up the files in dir while they are in use. Unless the policy forbids it, it pauses the writers for the
// last changes. The pause never waits for the store. The caller must cancel ctx afterward.
func (b Backup) Files(ctx context.Context, dir string, pause *Pause) (*rpc.BackupResult, error) {
	dir = resolve(dir)
	if isEmpty(dir) {
		return nil, errEmpty
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	f := &fileBackup{Backup: b, dir: dir, pause: pause, stamping: stampingOf(dir),
		spool:  newSpool(b.Repository.Handler, b.Store.path(spoolPrefix+b.Order.Volume), abort),
		latest: b.Store.baselines.take(b.Order.Parent)}
	maps.Copy(f.spool.seen, f.latest.indexes)
	source := restic.Source{Dir: dir}
	if f.tracksChanges() && b.Repository.Twin == nil {
		var remove func()
		f.copies, remove = b.Store.newCopies()
		defer remove()
	}
	if f.copies != nil {
		source.Copies = f.copies.dir
	}
	b.Repository.Handler = f.spool
	var summary restic.Summary
	err := f.spool.serveWhile(ctx, func() (err error) {
		summary, err = b.Repository.BackUp(ctx, source, f.runPasses)
		return err
	})
	if err == nil && f.tracksChanges() {
		f.latest.indexes = f.spool.seen
		b.Store.baselines.put(f.latest)
	}
	return b.finishResult(&f.result, summary, err)
}

// IsUnchanged reports whether the files in dir are surely those of the latest snapshot that Files has made of them.
func (s *Store) IsUnchanged(ctx context.Context, dir, snapshot string) bool {
	dir = resolve(dir)
	latest := s.baselines.get(snapshot)
	if latest.snapshot == "" {
		return false
	}
	if stampingOf(dir) == stampsOnFlush && dirtree.Flush(dir) != nil {
		return false
	}
	found, err := (&scan{against: latest}).run(ctx, dir)
	return err == nil && found.Root == nil
}

// fileBackup is a call to Files.
type fileBackup struct {
	Backup
	dir      string
	stamping stamping
	pause    *Pause
	spool    *spool
	copies   *copies   // nil if no snapshot can be amended
	latest   baseline  // of the parent, and then of each pass
	tick     time.Time // before the latest flush
	result   rpc.BackupResult
}

// tracksChanges reports whether a scan can tell what a snapshot lacks.
func (f *fileBackup) tracksChanges() bool {
	return f.stamping != stampsNever && len(f.Order.Exclude) == 0
}

func (f *fileBackup) runPasses(ctx context.Context, run *restic.Backup) error {
	if err := f.makeSnapshot(ctx, run); err != nil {
		return err
	}
	if run.Latest().Files == 0 {
		return errEmpty
	}
	f.result.Busy += run.CPUTime()
	var err error
	f.result.Root, err = readRoot(f.dir)
	if err != nil {
		return err
	}
	f.Progress(api.VolumeBackupProgress{Stage: api.BackupUploading})
	return f.spool.upload(ctx)
}

// makeSnapshot first brings the latest snapshot close to the files, while they change, and then adds the rest.
func (f *fileBackup) makeSnapshot(ctx context.Context, run *restic.Backup) error {
	rest, err := f.survey(ctx)
	if err != nil {
		return err
	}
	if !f.isFew(rest) {
		if err := f.livePass(ctx, run, f.Order.Parent, f.Order.ParentFlushed, f.Order.ParentFinished); err != nil {
			return err
		}
		if f.Order.Policy.NoPause || run.Latest().Files == 0 {
			return nil
		}
	}
	if f.Order.Policy.NoPause {
		return f.copyAndAmend(ctx, run)
	}
	waitingSince := time.Now()
	if err := f.pause.reach(stepUploaded); err != nil {
		return err
	}
	if !f.isFew(rest) || time.Since(waitingSince) > time.Second {
		rest, err = f.catchUp(ctx, run)
		if err != nil {
			return err
		}
	}
	if err := f.pause.reach(stepCaughtUp); err != nil {
		return err
	}
	if f.fits(rest, maxCopies, maxCopiesSize) {
		return f.copyAndAmend(ctx, run)
	}
	return f.pausedPass(ctx, run)
}

// survey finds out how much has changed since the latest snapshot. It returns nil if that can't be amended.
func (f *fileBackup) survey(ctx context.Context) (*findings, error) {
	if f.copies == nil || f.latest.snapshot == "" {
		return nil, nil
	}
	if err := f.flush(); err != nil {
		return nil, err
	}
	found, err := f.scan(ctx, &scan{})
	if err != nil {
		return nil, context.Cause(ctx) // restic will meet the same file, and name it.
	}
	return &found, nil
}

func (f *fileBackup) isFew(changes *findings) bool {
	return f.fits(changes, fewChanges, fewChangesSize)
}

// fits leaves as much room again for what changes until the pause.
func (f *fileBackup) fits(changes *findings, count, size int64) bool {
	return changes != nil && changes.changed <= count && changes.changedSize <= min(size, f.copies.measureRoom()/2)
}

// catchUp takes what has changed during the upload at the disk's speed, which leaves little for the pause. That also
// brings the directories that a paused pass needs into restic's cache. It returns a survey of the rest.
func (f *fileBackup) catchUp(ctx context.Context, run *restic.Backup) (*findings, error) {
	rest, err := f.survey(ctx)
	if err != nil || f.isFew(rest) {
		return rest, err
	}
	f.spool.holdsPacks.Store(true)
	if err := f.livePass(ctx, run, f.latest.snapshot, f.latest.flushed, time.Now()); err != nil {
		return nil, err
	}
	return f.survey(ctx)
}

func (f *fileBackup) flush() error {
	f.result.Flushed = time.Now()
	f.tick = nextTick()
	return dirtree.Flush(f.dir)
}

func (f *fileBackup) scan(ctx context.Context, how *scan) (findings, error) {
	how.against = f.latest
	how.flushed = f.tick
	start := time.Now()
	found, err := how.run(ctx, f.dir)
	f.result.Busy += time.Since(start) * time.Duration(min(runtime.GOMAXPROCS(0), scanWorkers))
	return found, err
}

// noteSnapshot records that the latest snapshot has what a scan has found.
func (f *fileBackup) noteSnapshot(run *restic.Backup, found findings, examined time.Time) {
	made := run.Latest()
	f.latest = baseline{snapshot: made.Snapshot, files: found.settled, flushed: f.result.Flushed, examined: examined,
		vanished: map[pathID]bool{}}
	for _, path := range made.Vanished {
		f.latest.vanished[pathIDOf(path)] = true
	}
}

// livePass has restic copy the files while they change. The times are those of the parent snapshot.
func (f *fileBackup) livePass(ctx context.Context, run *restic.Backup, parent string,
	flushed, finished time.Time) error {
	p := f.pass(api.BackupCopying)
	p.Changing = true
	p.Progress(0, 0)
	if parent != "" && touchChanged(ctx, f.dir, flushed, finished) == nil {
		p.Parent = parent
	}
	signal.Pause(ctx, 2*clockTick) // so that the files just touched don't count as changed again
	if err := f.flush(); err != nil {
		return err
	}
	var found findings
	if f.tracksChanges() {
		found, _ = f.scan(ctx, &scan{}) // Without findings, all files count as changed.
	}
	if err := run.Run(ctx, p); err != nil {
		return err
	}
	f.noteSnapshot(run, found, time.Now())
	return nil
}

// copyAndAmend copies the changed files aside, and has restic read the copies afterward. A pause then only takes one
// look at each file, and restic needs ten times as long for that.
func (f *fileBackup) copyAndAmend(ctx context.Context, run *restic.Backup) error {
	found, err := f.copyChanges(ctx)
	if err != nil {
		return err
	}
	f.spool.holdsPacks.Store(false)
	if err := run.Amend(ctx, f.latest.snapshot, found.Changes, f.pass(api.BackupUploading).Progress); err != nil {
		return err
	}
	f.noteSnapshot(run, found, f.latest.examined)
	return nil
}

func (f *fileBackup) copyChanges(ctx context.Context) (findings, error) {
	if f.Order.Policy.NoPause {
		return f.scan(ctx, &scan{copies: f.copies})
	}
	f.Progress(api.VolumeBackupProgress{Stage: api.BackupPaused})
	start, still, err := f.beginPause()
	if err != nil {
		return findings{}, err
	}
	found, err := f.scan(ctx, &scan{still: still, copies: f.copies})
	interrupted := f.endPause(start)
	return found, cmp.Or(interrupted, err)
}

// pausedPass has restic look at all files in the pause. It needs no room, and no reliable file times.
func (f *fileBackup) pausedPass(ctx context.Context, run *restic.Backup) error {
	p := f.pass(api.BackupPaused)
	if touchChanged(ctx, f.dir, f.latest.flushed, time.Now()) == nil {
		p.Parent = f.latest.snapshot
	}
	p.Progress(0, 0)
	var start, still time.Time
	var found findings
	p.Before = func() (err error) {
		f.spool.offline.Store(true)
		start, still, err = f.beginPause()
		return err
	}
	p.After = func() (err error) {
		found, err = f.scan(ctx, &scan{still: still})
		interrupted := f.endPause(start)
		f.spool.offline.Store(false)
		return cmp.Or(interrupted, err)
	}
	if err := run.Run(ctx, p); err != nil {
		return err
	}
	f.noteSnapshot(run, found, time.Now())
	return nil
}

// beginPause returns when the pause began, and since when no file's times may change.
func (f *fileBackup) beginPause() (start, still time.Time, err error) {
	f.result.Moment, err = f.pause.begin()
	start = time.Now()
	if err == nil && f.stamping == stampsOnFlush {
		err = dirtree.Flush(f.dir)
	}
	return start, time.Now(), err
}

func (f *fileBackup) endPause(start time.Time) error {
	err := f.pause.end()
	f.result.Paused = time.Since(start)
	return err
}
