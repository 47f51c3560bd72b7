package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/restic"
	"cube/internal/lib/stall"
	"cube/internal/protocol/rpc"
)

// run is one turn of work on a volume in a store. Nothing else writes to its repositories meanwhile.
type run struct {
	store   store
	volume  fsm.BackedUpVolume
	status  backupstate.Store // changed by step, and stored by save
	backups []*manifest       // of all volumes with this name, newest first; set by sync
	onNode  api.NodeVolume    // what the home's node reports; zero if that is not the current copy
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
		status: status, readers: &s.readers, now: s.replica.Time,
		follower: func() *follower { return s.follower(logKeyOf(v, to.to)) },
		apply: func(c fsm.Body) error {
			_, err := s.replica.Apply(c, replica.LoopOrigin("volume-backup"))
			return err
		}}
}

// runDue does the work that is due. It doesn't return the error of a failed backup, because the row records that
// failure and schedules the retry.
func (s *Service) runDue(ctx context.Context, v fsm.BackedUpVolume, from *source, to string) error {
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
		if unreachable != nil && r.now().Before(nextBackup(r.status, false)) {
			return unreachable // The node may be restarting.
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

// backUp makes one attempt and notes its outcome. If only the deletion of old backups fails, it returns both results.
func (s *Service) backUp(ctx context.Context, r *run, progress func(api.VolumeBackupProgress)) (*manifest, error) {
	// The instance may have been replaced while this backup waited for its turn.
	state := s.replica.Snapshot()
	found, _ := findSources(state)
	from := found[r.volume.VolumeKey]
	if from == nil || from.VolumeHome != r.volume.VolumeHome {
		return nil, errVolumeChanged()
	}
	if err := from.check(state); err != nil {
		return nil, r.blocked(err)
	}
	node := state.Node(from.NodeID)
	s.dispatcher.AwaitNode(ctx, node.ID)
	worker, err := s.dispatcher.WorkerOf(node.ID)
	if err != nil {
		return nil, r.blocked(failure("node %s is not connected", node.Name))
	}
	r.onNode = currentCopy(s.replica.Snapshot(), r.volume) // The node may just have come back.
	r.compare()
	if !r.acceptsLoss && backupstate.UndecidedIn(r.stores()).RolledBack() {
		return nil, errRolledBack(state, r.volume)
	}
	m, err := s.backUpOn(ctx, r, from, node, worker.BackUpVolume, progress)
	if from.stopped(state) && (m != nil || from.empty(s.replica.Snapshot())) {
		r.lastFor = r.status.Stopped
	}
	if m != nil {
		s.logger.Info("backed up a volume", "volume", m.Volume, "to", r.store.to, "id", m.ID[:8], "bytes", m.Size)
	}
	return m, err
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

// hasPresentData reports whether m is a backup of the data that the volume has had since its latest restore.
func (m *manifest) hasPresentData(v fsm.BackedUpVolume) bool {
	return !m.Foreign && m.Lineage == v.Lineage && m.Restore == v.Restore
}

func (r *run) summary(m *manifest) backupstate.Latest {
	return backupstate.Latest{LastID: m.ID, LastGood: m.Time, Size: m.Size, Dump: m.Dump, Moment: m.Moment,
		Bases: r.logBases(), System: m.System, Copy: m.Copy.ID, Count: m.Copy.Backups}
}

// failed notes the error of an attempt, and returns it.
func (r *run) failed(err error) error {
	r.step(backupstate.Failed{Error: err.Error(), At: r.now(), Excusable: r.excusable})
	return err
}

// blocked is like failed for an attempt that couldn't begin.
func (r *run) blocked(err error) error {
	r.step(backupstate.Failed{Error: err.Error(), At: r.now(), Excusable: r.excusable, Blocked: true})
	return err
}

// check checks a repository, and records damage in the store, where it outlives the cluster's state. It also reads
// one of some parts of the data, unless there are none.
func (r *run) check(ctx context.Context, repo repository, part, parts int) error {
	backups, subset := where(r.backups, repo.holds), ""
	if parts > 0 {
		subset = fmt.Sprintf("%d/%d", part, parts)
	}
	err := repo.check(ctx, backups, subset)
	if err == nil && parts > 0 {
		err = checkOwnLogs(ctx, backups, part, parts)
	}
	if !isDamage(err) {
		return err
	}
	if repo.holds(r.latestBackup()) {
		r.step(backupstate.DamageFound{Finding: err.Error(), At: r.now()})
	}
	// Another cluster's repository also looks damaged while that cluster prunes it.
	if len(backups) == 0 || backups[0].fromThisCluster() {
		_ = repo.put(ctx, repo.record(damageFile), nil) // This fails if the store is full. The row also records damage.
	}
	return err
}

// readBack reads the next part of the repository that has the latest backup.
func (r *run) readBack(ctx context.Context) error {
	part := r.status.PartsRead%readBackParts + 1
	err := r.check(ctx, r.latestBackup().repository, part, readBackParts)
	if err == nil {
		err = r.checkLog(ctx, r.currentArchive(), part, readBackParts)
	}
	switch {
	case err == nil:
		r.step(backupstate.PartRead{At: r.now()})
	case !isDamage(err):
		r.step(backupstate.CheckFailed{Error: "failed to read back the stored data: " + err.Error()})
	}
	return err
}

// verify reads all data of a repository. If it is intact, the operator has repaired any damage that was found earlier.
func (r *run) verify(ctx context.Context, repo repository) error {
	if err := r.check(ctx, repo, 1, 1); err != nil {
		return err
	}
	if repo.holds(r.latestBackup()) {
		r.step(backupstate.Verified{At: r.now()})
	}
	if slices.ContainsFunc(r.backups, func(m *manifest) bool { return repo.holds(m) && m.Damaged }) {
		if err := repo.delete(ctx, repo.record(damageFile)); err != nil {
			return err
		}
	}
	for _, name := range archivesOf(where(r.backups, repo.holds)) {
		if err := r.checkLog(ctx, name, 1, 1); err != nil {
			return err
		}
	}
	return nil
}

// nodeCall is rpc.Worker.BackUpVolume.
type nodeCall func(context.Context, rpc.BackupOrder, http.Handler,
	func(api.VolumeBackupProgress)) (*rpc.BackupResult, error)

func (r *run) backUp(ctx context.Context, from *source, node *api.Node, call nodeCall,
	progress func(api.VolumeBackupProgress)) (*manifest, error) {
	repo, before, err := r.open(ctx, from.job.Namespace())
	if err != nil {
		return nil, r.failed(err)
	}
	m := r.newManifest(repo, from, node)
	content, err := r.copy(ctx, m, from, call, progress)
	if err != nil {
		return nil, r.failed(r.undo(ctx, repo, before, err))
	}
	// A write that fails may have arrived, so from here on the data stays.
	if err := repo.put(ctx, m.file(), content); err != nil {
		return nil, r.failed(err)
	}
	r.backups = slices.Insert(r.backups, 0, m)
	r.step(backupstate.Succeeded{Latest: r.summary(m), At: r.now()})
	r.decided = r.acceptsLoss
	if err := r.save(ctx); err != nil {
		return m, err
	}
	if r.status.CheckError != "" { // Keep the old backups while the repository can't be checked.
		return m, nil
	}
	err = r.deleteExpired(ctx, repo)
	if err != nil {
		err = fmt.Errorf("created backup %.8s, but failed to delete old ones: %w", m.ID, err)
		r.step(backupstate.PruneFailed{Error: err.Error()})
	}
	return m, err
}

// open returns the repository for the next backup, and its files.
func (r *run) open(ctx context.Context, namespace string) (repository, []string, error) {
	repo := repository{r.store, r.status.Repository}
	if repo.name != "" {
		own := where(r.backups, repo.holds)
		if len(own) > 0 && !own[0].Damaged {
			files, err := repo.files(ctx, "")
			if err != nil {
				return repo, nil, err
			}
			if len(files) == 0 { // A rollback to this listing would delete everything.
				return repo, nil, failure("the repository has disappeared from the store")
			}
			return repo, files, repo.tidy(ctx)
		}
		// An interrupted first backup can go. Snapshots stay, in case somebody has only deleted their manifests.
		snapshots, err := repo.files(ctx, "snapshots")
		if err != nil {
			return repo, nil, err
		}
		if len(snapshots)+len(own) == 0 {
			return repo, nil, repo.rollBack(ctx, nil)
		}
	}
	repo.name = newRepositoryName(namespace, r.volume.Volume, r.now())
	r.step(backupstate.RepositoryStarted{Name: repo.name})
	return repo, nil, r.save(ctx)
}

func (r *run) newManifest(repo repository, from *source, node *api.Node) *manifest {
	v := node.Volume(from.Volume)
	m := &manifest{
		VolumeBackup: api.VolumeBackup{Volume: v.Name, Instance: from.instance(), NodeName: node.Name,
			Time: cmp.Or(r.began, r.now()).UTC(), Dump: from.isDump(),
			AfterStop: !from.active && !r.status.Stopped.IsZero()},
		Source: api.NodeVolume{Name: v.Name, Namespaces: api.NamespaceList{from.job.Namespace()}},
		Job:    from.job.Name, Task: from.task.Name, Slot: from.slot,
		Host: from.onHost(), Lineage: r.volume.Lineage, Restore: r.volume.Restore, NodeID: node.ID, repository: repo,
		Ancestry: r.store.ancestry, Keep: from.policy.Keep, Unscheduled: r.unscheduled(from.policy),
	}
	m.Source.Label = from.label
	m.Copy = api.CopyRecord{ID: v.ID, Replaces: v.Replaces}
	if m.Dump {
		m.Loader = loaderFor(from.policy.Command)
	}
	m.Expires = m.Time.Add(from.lifetimeAt(m.Time, where(r.backups, repo.holds)))
	m.Since = m.Time
	for _, o := range r.backups {
		m.Sequence = max(m.Sequence, o.Sequence+1)
		if o.Lineage == m.Lineage {
			m.Since = o.Since
		}
	}
	return m
}

// copy lets the node write a snapshot, checks it, and completes m. It returns the sealed manifest.
func (r *run) copy(ctx context.Context, m *manifest, from *source, call nodeCall,
	progress func(api.VolumeBackupProgress)) ([]byte, error) {
	repo, earlier := m.repository, where(r.backups, m.repository.holds)
	order := rpc.BackupOrder{Volume: from.Volume, Copy: from.Copy, Password: repo.password(), Policy: from.policy,
		Allocation: from.row.ID, Together: r.joint, MinCount: r.minCount()}
	if len(earlier) == 0 {
		if err := repo.run(ctx, backup.FullAccess, restic.Repository.Init); err != nil {
			return nil, err
		}
	} else if parent := earlier[0]; parent.NodeID == m.NodeID && parent.Dump == m.Dump {
		order.Parent = parent.ID
		order.ParentFlushed, order.ParentFinished = parent.Flushed, parent.Finished
	}
	var system uint64
	if r.base != nil {
		system = r.base.System
		r.base.prepare(&order)
	}
	if err := r.settleSystem(m, from, system); err != nil {
		return nil, err
	}
	var result *rpc.BackupResult
	h, err := repo.serve(ctx, backup.AppendOnly, func(ctx context.Context, h http.Handler) (err error) {
		var last api.VolumeBackupProgress
		result, err = call(ctx, order, h, func(p api.VolumeBackupProgress) {
			if p != last {
				last = p
				stall.Progress(ctx)
				progress(p)
			}
		})
		if err != nil {
			return failure("%s", oneLine(err))
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case result == nil || !slices.Contains(h.Stored("snapshots"), result.Snapshot):
		return nil, failure("node %s reported a backup that it has not stored", m.NodeName)
	}
	m.ID = result.Snapshot
	m.Copy.Backups = result.Count
	m.Files, m.Size = result.Files, result.Size
	m.Added = h.Added()
	m.Paused, m.Moment = result.Paused, result.Moment
	m.Flushed, m.Finished = result.Flushed, result.Finished
	m.Root = result.Root
	progress(api.VolumeBackupProgress{Stage: api.BackupChecking})
	if err := r.accept(ctx, h, m, earlier); err != nil {
		return nil, err
	}
	return m.encode()
}

// accept takes the snapshot that a node has stored through h into the repository, and checks it.
func (r *run) accept(ctx context.Context, h *backup.Handler, m *manifest, earlier []*manifest) error {
	if r.base != nil {
		if err := r.base.stop(ctx, m); err != nil {
			return err
		}
	}
	if err := m.repository.accept(ctx, h, m); err != nil {
		return err
	}
	if err := r.checkNew(ctx, m, earlier); err != nil {
		return err
	}
	if r.base != nil {
		return r.base.finish(ctx, m)
	}
	return r.checkSystem(ctx, m)
}

func (r *run) checkNew(ctx context.Context, m *manifest, earlier []*manifest) error {
	// Each run of restic spends half a second on its key, so these two run side by side.
	empty := make(chan error, 1)
	go func() { empty <- m.repository.checkNotEmpty(ctx, m) }()
	err := m.repository.check(ctx, append(earlier, m), "")
	emptyErr := <-empty
	return cmp.Or(err, emptyErr)
}

// undo deletes what a failed attempt has added, so that failures don't fill the store. It returns the error to report.
func (r *run) undo(ctx context.Context, repo repository, before []string, cause error) error {
	err := repo.rollBack(repo.leadership, before)
	if err != nil || len(before) == 0 {
		return cause // Anything that is left goes with the next prune.
	}
	if err := r.check(ctx, repo, 0, 0); isDamage(err) {
		return err
	}
	return cause
}

// oneLine makes a node's error fit for the state and the screen.
func oneLine(err error) string {
	return brief.Text(strings.Join(strings.Fields(err.Error()), " "), 500)
}
