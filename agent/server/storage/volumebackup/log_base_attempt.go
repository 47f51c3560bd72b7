package volumebackup

import (
	"context"
	"errors"
	"net/http"
	"path"
	"sync"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/restic"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// takesBase reports whether a backup of the volume must be a base. If the database doesn't allow one, the backup fails:
// the only other way to copy its files is to pause it.
func (v *source) takesBase() bool { return v.policy.Continuous != "" && v.active && !v.lent }

// baseAttempt makes a base of a backup. The files are copied while the database writes to them, so they are worthless
// until finish has succeeded.
type baseAttempt struct {
	logBase
	run     *run
	session *walarchive.BaseBackup
}

// beginBase returns when the files may be copied. The caller must close the session.
func (r *run) beginBase(ctx context.Context, from *source) (*baseAttempt, error) {
	// The archive must exist first, so that it has the log from the base's start on.
	before, err := r.awaitRound(ctx)
	if err != nil {
		return nil, explainNoBase(from, err)
	}
	ctx, cancel := untilStalled(ctx, stallTimeout) // A checkpoint may have many gigabytes to write.
	defer cancel()
	session, err := before.database.StartBackup(ctx)
	if err != nil {
		return nil, explainNoBase(from, public{err})
	}
	return &baseAttempt{logBase: before.base, run: r, session: session}, nil
}

func explainNoBase(from *source, err error) error {
	if errors.Is(err, errNotRunning) {
		return failure("%s is not running. To back up its files as they are, run 'cube task stop %s'", from.instance(),
			from.job.Name)
	}
	return err
}

// awaitRound returns a round of the log that began after the call. It waits up to logPatience for one that works.
func (r *run) awaitRound(ctx context.Context) (round, error) {
	asked, deadline := r.now(), time.Now().Add(logPatience)
	last := failure("the database does not respond")
	woken := false
	for ctx.Err() == nil && time.Now().Before(deadline) {
		f := r.follower()
		if f == nil && r.now().Sub(asked) > 3*passInterval { // The loop would have started one by now.
			return round{}, errVolumeChanged()
		}
		if f == nil {
			signal.Pause(ctx, passInterval/4)
			continue
		}
		finished := f.rounds.Wait()
		f.mu.Lock()
		latest := f.last
		f.mu.Unlock()
		if woken && !latest.started.Before(asked) {
			last = latest.err
			if last == nil || walarchive.IsRefusal(last) || errors.Is(last, errNotRunning) {
				return latest, last
			}
		}
		if !woken {
			f.checkAsked.Store(true)
			f.triggerRound()
			woken = true
		}
		signal.Wait(ctx, finished, time.Now().Add(passInterval))
	}
	return round{}, last
}

// prepare changes the order of the backup.
func (b *baseAttempt) prepare(order *rpc.BackupOrder) {
	order.Policy.NoPause = true
	for _, pattern := range pgwal.LeftOut() {
		order.Exclude = append(order.Exclude, path.Join(restic.Literal(b.Directory), pattern))
	}
}

// stop tells the database that its files are copied. The data of a base is from that moment.
func (b *baseAttempt) stop(ctx context.Context, m *manifest) error {
	ctx, cancel := untilStalled(ctx, logPatience)
	defer cancel()
	reached := b.run.now().UTC()
	span, err := b.session.Stop(ctx)
	if err != nil {
		return failure("the database was interrupted during the backup: %w", err)
	}
	span.Layout = b.Layout
	b.Span = span
	b.Complete = b.run.now().Truncate(time.Millisecond)
	m.Expires = m.Expires.Add(reached.Sub(m.Time))
	m.Time = reached
	return nil
}

// finish checks the stored files, and stores the log that they need.
func (b *baseAttempt) finish(ctx context.Context, m *manifest) error {
	control, err := m.readControl(ctx, b.Directory)
	if err != nil {
		return err
	}
	if control.System != b.System || control.Checkpoint < b.Start {
		return failure("the volume doesn't have the files of the running database in %.200q: check the task's mounts",
			b.Directory)
	}
	if err := b.awaitLog(ctx); err != nil {
		return err
	}
	m.Log = &b.logBase
	x, err := m.repository.archive(b.Archive).List(ctx)
	if err != nil {
		return err
	}
	err = x.CopyTo(ctx, m.repository.archive(m.ownLog()), b.Start, b.End)
	if f := b.run.follower(); f != nil && walarchive.EndsArchive(err) {
		f.endArchive(b.Archive, err)
		return public{err}
	}
	return err
}

// awaitLog waits until the archive reaches the end of the base, for as long as it gets closer.
func (b *baseAttempt) awaitLog(ctx context.Context) error {
	for stored := pgwal.LSN(0); stored < b.End; {
		latest, err := b.run.awaitRound(ctx)
		if err != nil {
			return err
		}
		continues := latest.base.Archive == b.Archive && latest.base.End >= b.End
		if !continues || latest.stored <= stored {
			return failure("the database's log was interrupted during the backup: try again")
		}
		stored = latest.stored
	}
	return nil
}

var errStartedAgain = errors.New("the database was started during the backup of its files: try again")

// backUpOn is run.backUp, and sees to it that a database with continuous backups is never paused. It makes a base if
// the volume needs one. Any other backup gives way if that changes, as when a stopped job runs again.
func (s *Service) backUpOn(ctx context.Context, r *run, from *source, node *api.Node, call nodeCall,
	progress func(api.VolumeBackupProgress)) (_ *manifest, err error) {
	if from.takesBase() {
		r.base, err = r.beginBase(ctx, from)
		if err != nil {
			return nil, r.blocked(err)
		}
		defer r.base.session.Close()
		state := s.replica.Snapshot() // The round that the base has waited for may have found a rollback.
		if row, _ := state.BackedUpVolume(r.volume.Ref); row.Undecided().RolledBack() && !r.acceptsLoss {
			return nil, errRolledBack(state, r.volume)
		}
		return r.backUp(ctx, from, node, call, progress)
	}
	before := r.status.Attempts
	gaveWay := false
	m, err := r.backUp(ctx, from, node, func(ctx context.Context, order rpc.BackupOrder, h http.Handler,
		progress func(api.VolumeBackupProgress)) (*rpc.BackupResult, error) {
		var watching sync.WaitGroup
		defer watching.Wait()
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		watching.Go(func() {
			s.awaitNeedForBase(ctx, from)
			cancel(errStartedAgain)
		})
		result, err := call(ctx, order, h, progress)
		gaveWay = err != nil && context.Cause(ctx) == errStartedAgain
		if gaveWay {
			return nil, public{errStartedAgain}
		}
		return result, err
	}, progress)
	if gaveWay { // Nothing has failed: the log goes on, and a base follows.
		r.step(backupstate.GaveWay{Before: before})
	}
	return m, err
}

func (s *Service) awaitNeedForBase(ctx context.Context, from *source) {
	for {
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableJobs, Key: from.job.Name})
		state, found := s.replica.Snapshot(), sources{}
		found.addJob(state, state.Job(from.job.Name))
		if now := found[from.VolumeKey]; now != nil && now.takesBase() {
			return
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return
		}
	}
}
