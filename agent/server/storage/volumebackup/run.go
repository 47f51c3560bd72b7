package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/protocol/rpc"
)

// run is one turn of work on a volume in a store. Nothing else writes to its repositories meanwhile.
type run struct {
	store   store
	volume  fsm.BackedUpVolume
	status  backupstate.Store // changed by step, and stored by save
	backups []*manifest       // of all volumes with this name, newest first; set by sync
	onNode  api.NodeVolume    // what the home's node reports; zero if that is not the current copy
	primary string            // the directory of its database, if that has settings for a standby
	lastFor time.Time         // see fsm.RecordVolumeBackup
	decided bool              // likewise

	readers *readers
	now     func() time.Time
	apply   func(fsm.Body) error

	follower func() *follower // of the volume's log in this store, or nil
	base     *baseAttempt     // nil unless the backup in progress is a base for that log

	joint rpc.JointBackup // see backUpTogether
	began time.Time       // the same for all volumes of a pause

	acceptsLoss bool // the user wants a backup even if the database has started over, or was rolled back
	excusable   bool // see backupstate.Failed
	thinned     bool // the schedule makes the backup, and the volume is watched
	quick       bool // the backup only adds the changes; see checkInterval
	// resting, if set, is called after the pause. It returns the value of manifest.Unchanged.
	resting func() map[string]string
	format  int // of new manifests
}

func (r *run) step(e backupstate.Event) { r.status = backupstate.Step(r.status, e) }

// withRuns calls work when it is the turn of all the volumes, and stores the results. The runs are in the same order.
func (s *Service) withRuns(ctx context.Context, volumes []fsm.BackedUpVolume, namespace string, to store,
	work func([]*run) error) error {
	var turns []string
	for _, v := range volumes {
		turns = append(turns, turnOf(v.Volume, v.Lineage))
	}
	slices.Sort(turns)
	return s.withTurns(ctx, namespace, turns, func() error {
		var runs []*run
		for _, v := range volumes {
			current, _ := s.replica.Snapshot().BackedUpVolume(v.Ref)
			if _, ok := current.Store(to.to); !ok || current.Lineage != v.Lineage {
				return errVolumeChanged()
			}
			runs = append(runs, s.newRun(current, to))
		}
		err := work(runs)
		if ctx.Err() != nil {
			return public{context.Cause(ctx)}
		}
		for _, r := range runs {
			s.logFailure(r)
			s.noteLatest(r)
			saveErr := r.save(ctx)
			err = cmp.Or(err, saveErr)
		}
		return err
	})
}

// logFailure logs what a run has found wrong, unless that was known.
func (s *Service) logFailure(r *run) {
	before, _ := r.volume.Store(r.store.to)
	was, is := before.Status(), r.status.Status()
	if problem := cmp.Or(is.Damage, is.Error); problem != "" && was.Error+was.Damage != is.Error+is.Damage {
		s.logger.Error("volume backup failed", "volume", r.volume.Volume, "to", r.store.to, "error", problem)
	}
}

func errVolumeChanged() error { return failure("the volume or its job has changed: try again") }

func (s *Service) newRun(v fsm.BackedUpVolume, to store) *run {
	status, _ := v.Store(to.to)
	return &run{store: to, volume: v, onNode: currentCopy(s.replica.Snapshot(), v),
		primary: s.replica.Snapshot().VolumeAt(v.NodeID, v.Volume).Standby.Primary.Directory,
		format:  min(int(s.replica.FSMVersion()), manifestFormat.Latest()),
		status:  status, readers: &s.readers, now: s.replica.Time,
		follower: func() *follower { return s.follower(logKeyOf(v, to.to)) },
		apply: func(c fsm.Body) error {
			_, err := s.replica.Apply(c, replica.LoopOrigin("volume-backup"))
			return err
		}}
}

// runDue does the work that is due. It doesn't return the error of a failed backup, because the row records that
// failure and schedules the retry.
func (s *Service) runDue(ctx context.Context, v fsm.BackedUpVolume, from *source, to string) error {
	row, _ := v.Store(to)
	return s.asFirstBackup(ctx, from, row, func() error { return s.runDueNow(ctx, v, from, to) })
}

func (s *Service) runDueNow(ctx context.Context, v fsm.BackedUpVolume, from *source, to string) error {
	ctx, store, end, err := s.beginIn(ctx, to)
	if err != nil {
		return err
	}
	defer end()
	namespace := ""
	if from != nil {
		namespace = from.job.Namespace()
	}
	volumes := append([]fsm.BackedUpVolume{v}, from.companions(s.replica.Snapshot(), to)...)
	return s.withRuns(ctx, volumes, namespace, store, func(runs []*run) error {
		r := runs[0]
		if err := r.sync(ctx, namespace); err != nil {
			return err
		}
		if readBackDue(r.status, r.now()) {
			err = r.readBack(ctx)
		}
		if s.baseDue(r.volume, from, r.status) {
			s.countBase(r.volume, r.status)
		} else if !backupDue(s.replica.Snapshot(), from, r.status, r.now()) {
			return err
		}
		s.dispatcher.AwaitNode(ctx, from.NodeID)
		_, unreachable := s.dispatcher.WorkerOf(from.NodeID)
		if unreachable != nil && r.now().Before(backupDeadline(from, r.status)) {
			return unreachable // The node may be restarting.
		}
		for _, each := range runs {
			each.thinned = from.watched
		}
		if refused := r.checkLimit(from); refused != nil {
			_ = r.failed(refused)
			return err
		}
		r.excusable = true
		_, _ = s.backUpTogether(ctx, runs, namespace, func(api.VolumeBackupProgress) {}) // r.status has the error.
		return err
	})
}

func (r *run) save(ctx context.Context) error {
	if err := r.store.leads(ctx); err != nil {
		return public{err}
	}
	err := r.apply(&fsm.RecordVolumeBackup{Volume: r.volume.Ref, Lineage: r.volume.Lineage,
		Restore: r.volume.Restore, To: r.store.to, Results: r.status.Results, LastFor: r.lastFor,
		Decided: r.decided})
	if err != nil {
		return public{err}
	}
	return nil
}

// prepare is sync, unless the run has the manifests already.
func (r *run) prepare(ctx context.Context, namespace string) error {
	if r.quick {
		return nil
	}
	return r.sync(ctx, namespace)
}

// sync reads the manifests, and corrects the status by them. The namespace is empty if it is unknown.
func (r *run) sync(ctx context.Context, namespace string) error {
	folder := ""
	if namespace != "" {
		folder = path.Join(namespace, r.volume.Volume)
	}
	l, err := r.store.list(ctx, folder, func(_, volume string) bool { return volume == r.volume.Volume })
	if err != nil {
		r.step(backupstate.CheckFailed{Error: err.Error()})
		return err
	}
	r.backups = l.backups
	foldersKnown := r.status.Repository != "" && folder != ""
	if foldersKnown && path.Dir(r.status.Repository) != folder {
		r.step(backupstate.TakenOver{})
	}
	last := r.latestBackup()
	r.step(backupstate.Listed{Latest: r.summary(last), Damage: r.damageShownBy(last), At: r.now()})
	r.compare()
	return nil
}

// damageShownBy returns what is wrong if last is the latest backup in the store, or "".
func (r *run) damageShownBy(last *manifest) string {
	if last.Damaged {
		return "the repository has failed a check, or has a damaged or forged manifest"
	}
	known := r.status.LastID
	expected := r.status.Synced && known != ""
	if expected && last.ID != known && !last.Time.After(r.status.LastGood) {
		return fmt.Sprintf("backup %.8s has disappeared from the store", known)
	}
	return ""
}

// latestBackup returns the latest backup of the volume's present data, or an empty manifest.
func (r *run) latestBackup() *manifest {
	for _, m := range r.backups {
		if m.hasPresentData(r.volume) || m.ID == r.volume.RestoredFrom {
			return m
		}
	}
	return &manifest{}
}

func (r *run) summary(m *manifest) backupstate.Latest {
	return backupstate.Latest{LastID: m.ID, LastGood: m.Time, Size: m.Size, Dump: m.Dump, Moment: m.Moment,
		Bases: r.logBases(), System: m.System, Copy: m.Copy.ID, Count: m.Copy.Backups}
}
