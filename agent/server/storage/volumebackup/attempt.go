package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/api/brief"
	"cube/fsm/backupstate"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/restic"
	"cube/internal/lib/stall"
	"cube/internal/protocol/rpc"
)

// backUp makes one attempt and notes its outcome. If only the deletion of old backups fails, it returns both results.
func (s *Service) backUp(ctx context.Context, r *run, progress func(api.VolumeBackupProgress)) (*manifest, error) {
	// The instance may have been replaced while this backup waited for its turn.
	state := s.replica.Snapshot()
	found := findSources(state)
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
	r.step(backupstate.Succeeded{Latest: r.summary(m), At: r.now(), Pace: from.paceAfter(where(r.backups, repo.holds))})
	r.decided = r.acceptsLoss
	if err := r.save(ctx); err != nil {
		return m, err
	}
	if r.quick || r.status.CheckError != "" { // Keep the old backups until the repository has been checked.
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
		Unchecked: r.quick, format: r.format,
	}
	m.Source.Label = from.label
	m.Copy = api.CopyRecord{ID: v.ID, Replaces: v.Replaces}
	if m.Dump {
		m.Loader = loaderFor(from.policy.Command)
	}
	m.Expires = m.Time.Add(from.lifetimeAt(m.Time, where(r.backups, repo.holds)))
	if r.thinned {
		m.Spacing = from.ownEvery
		m.Expires = m.Time.Add(minLifetime)
	}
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
		Allocation: from.row.ID, Together: r.joint, MinCount: r.minCount(),
		MayEmpty: from.unasked && !from.job.IsDatabase(from.task.Name)}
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
	} else if r.primary != "" {
		order.Exclude = []string{path.Join(restic.Literal(r.primary), pgwal.StandbyFiles)}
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
	m.Busy = result.Busy
	if r.resting != nil {
		m.Unchanged = r.resting()
	}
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
	if m.Unchecked {
		return nil
	}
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
	if err := repo.check(ctx, where(r.backups, repo.holds), ""); isDamage(err) {
		r.recordDamage(ctx, repo, err)
		return err
	}
	return cause
}

// oneLine makes a node's error fit for the state and the screen.
func oneLine(err error) string {
	return brief.Text(strings.Join(strings.Fields(err.Error()), " "), 500)
}
