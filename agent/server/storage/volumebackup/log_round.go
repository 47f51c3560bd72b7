package volumebackup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm/backupstate"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/share"
	"cube/internal/lib/stall"
)

// round is the outcome of one attempt to copy the log.
type round struct {
	started time.Time
	err     error
	behind  bool

	// These are only set without err.
	database *walarchive.Database
	base     logBase   // what a backup would start from; End and Complete are where and when the database's log ended
	stored   pgwal.LSN // the end of the archive
}

func (f *follower) copyOnce(ctx context.Context) round {
	r := round{started: f.service.replica.Time()}
	r.err = f.copy(ctx, &r)
	if walarchive.EndsArchive(r.err) {
		f.endArchive(f.archive(), r.err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.rounds.Notify()
	f.last = r
	switch {
	case errors.Is(r.err, errNotRunning), errors.Is(r.err, walarchive.ErrStarting): // The database gets no writes.
		f.began = r.started
	case r.err == nil && !r.behind:
		f.stored = r.base.Complete
	}
	return r
}

func (f *follower) copy(ctx context.Context, r *round) error {
	ctx, to, end, err := f.service.beginIn(ctx, f.key.to)
	if err != nil {
		return err
	}
	defer end()
	v, from, _ := f.find()
	if from == nil {
		return public{errNotRunning}
	}
	if err := f.resume(ctx, to); err != nil {
		return err
	}
	ctx, cancel := stall.WithTimeout(ctx, logPatience+from.policy.MaxPause, failure("the database does not respond"))
	defer cancel()
	if err := f.connect(ctx, to, from); err != nil {
		return f.disconnectOnError(err)
	}
	d := f.database
	r.database = d
	r.base = logBase{Span: pgwal.Span{Layout: d.Layout}, System: d.System,
		Complete: f.service.replica.Time().Truncate(time.Millisecond)}
	r.base.End, err = d.Flushed(ctx)
	if err != nil {
		return f.disconnectOnError(err)
	}
	pool := f.service.logPool(to.to)
	if err := pool.Wait(ctx, from.job.RootNamespace(), share.Soft(maxLogCopies)); err != nil {
		return failure("the store is busy with the logs of other databases")
	}
	defer pool.Release(from.job.RootNamespace(), 1)
	return f.store(ctx, to, to.archivePrefix(from.job.Namespace(), v), r)
}

// store extends the archive, or starts one.
func (f *follower) store(ctx context.Context, to store, prefix string, r *round) error {
	b := &r.base
	read := func(ctx context.Context, from, to pgwal.LSN) ([]byte, error) {
		data, err := f.database.Read(ctx, from, to)
		return data, f.disconnectOnError(err)
	}
	if name := f.archive(); name != "" && !strings.HasPrefix(name, prefix+b.identity()) && f.followsPromotion() {
		f.step(backupstate.ArchiveEnded{Name: name}) // No commit is lost, so the next base leaves nothing to report.
	}
	b.Archive = f.archive()
	if f.writer != nil && strings.HasPrefix(b.Archive, prefix) {
		if !strings.HasPrefix(b.Archive, prefix+b.identity()) {
			return public{walarchive.ErrOtherHistory}
		}
		done, err := f.writer.Copy(ctx, read, b.End, b.Complete)
		r.behind = !done
		if errors.Is(err, walarchive.ErrOtherHistory) {
			f.step(backupstate.LogDiverged{Archive: b.Archive, At: f.service.replica.Time().UTC()})
			_ = f.save() // The next report tries again.
		}
		r.stored = f.writer.End()
		return err
	}
	b.Archive = prefix + b.identity() + newRepositoryName("", "", b.Complete)
	w, err := to.archive(b.Archive).Create(ctx, read, b.End, b.Complete)
	if err != nil {
		return err
	}
	f.writer = w
	r.stored = w.End()
	f.step(backupstate.ArchiveStarted{Name: b.Archive})
	return f.save()
}

// followsPromotion reports whether a standby has taken over since the latest backup, which is why the database is on
// another timeline.
func (f *follower) followsPromotion() bool {
	v, _, _ := f.find()
	row, _ := v.Store(f.key.to)
	return row.Copy != v.Copy && slices.ContainsFunc(f.service.replica.Snapshot().VolumeMoves(),
		func(m *api.VolumeMove) bool {
			return m.Promotion != "" && m.Volume.Name == v.Volume && m.To == v.NodeID
		})
}

// resume finds the end of the archive. It comes first, so that a new leader knows that even if the database is gone.
func (f *follower) resume(ctx context.Context, to store) error {
	name := f.archive()
	if a := to.archive(name); f.writer != nil && f.writer.Archive.Folder == a.Folder {
		f.writer.Archive = a // The store's settings may have changed.
		return nil
	}
	f.writer = nil
	if name == "" {
		return nil
	}
	ctx, cancel := walarchive.ForRound(ctx)
	defer cancel()
	x, err := to.archive(name).List(ctx)
	if err != nil {
		return err
	}
	f.mu.Lock()
	f.stored = x.Until()
	f.mu.Unlock()
	f.writer, err = x.Resume(ctx)
	return err
}

// triggerRound starts the next round at once.
func (f *follower) triggerRound() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}
