package volumebackup

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/background"
	"cube/internal/lib/restic"
	"cube/internal/lib/stall"
)

// BackUpVolume implements api.VolumeBackups.
func (s *Service) BackUpVolume(ctx context.Context, name string, of api.VolumeBackupSelector,
	progress func(api.VolumeBackupProgress), w api.WriteMeta) (written []api.VolumeBackup, err error) {
	ctx, stores, end, err := s.beginFor(ctx, api.CapRun, name)
	if err != nil {
		return nil, err
	}
	defer end()
	selected, err := s.selectSources(api.PermissionsFrom(ctx), name, of.Instance)
	if err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	w = auditlog.About(w, selected[0].fullName(), auditlog.Fields("instance", of.Instance))
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	for _, from := range selected {
		for _, to := range stores {
			m, failed := s.backUpNow(ctx, from, to, w.Consent, progress)
			err = cmp.Or(err, failed)
			if m != nil {
				written = append(written, m.VolumeBackup)
			}
		}
	}
	err = orLeaderChange(ctx, stores, err)
	s.audit.RecordFailure(ctx, w.Audit, err)
	return written, err
}

func (v *source) fullName() string { return api.QualifiedName(v.job.Namespace(), v.Volume) }

// selectSources returns at least one volume that the caller may back up.
func (s *Service) selectSources(p *api.Permissions, name, instance string) (selected []*source, _ error) {
	if err := s.replica.Snapshot().CheckNotHeld(); err != nil {
		return nil, err
	}
	all, _ := findSources(s.replica.Snapshot())
	for _, v := range all {
		if !p.Sees(v.job.Name) {
			continue
		}
		if matchesVolume(name, v.job.Namespace(), v.Volume) && matchesInstance(instance, v.instance()) {
			selected = append(selected, v)
		}
	}
	if len(selected) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "no instance%.80s has a volume %.80q with a backup block: add 'backup {}' to the task's volume block, or backups under x-cube in a Compose file, and run the job", strings.TrimRight(" "+instance, " "), name)
	}
	selected, err := resolve(name, selected)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(selected, func(v *source) bool { return v.active }) { // Skip the slots above the count.
		selected = slices.DeleteFunc(selected, func(v *source) bool { return !v.active })
	}
	slices.SortFunc(selected, func(a, b *source) int { return cmp.Compare(a.instance(), b.instance()) })
	for _, v := range selected {
		if err := authorizeJob(p, api.CapRun, v.job.Name, v.host); err != nil {
			return nil, err
		}
	}
	return selected, nil
}

func (s *Service) backUpNow(ctx context.Context, from *source, to store, consent api.Consent,
	progress func(api.VolumeBackupProgress)) (m *manifest, _ error) {
	p := api.PermissionsFrom(ctx)
	report := func(step api.VolumeBackupProgress) {
		step.Instance, step.To = from.instance(), to.nameFor(p)
		if progress != nil {
			progress(step)
		}
	}
	report(api.VolumeBackupProgress{Stage: api.BackupWaiting})
	// The loop may not have seen the volume yet.
	found, _ := findSources(s.replica.Snapshot())
	for _, c := range scheduleChanges(s.replica.Snapshot(), found, s.addresses()) {
		if _, err := s.replica.Apply(c, replica.LoopOrigin("volume-backup")); err != nil {
			return nil, err
		}
	}
	state := s.replica.Snapshot()
	v, _ := state.BackedUpVolume(from.Ref)
	volumes := append([]fsm.BackedUpVolume{v}, found[from.VolumeKey].companions(state, to.to)...)
	err := s.withRuns(ctx, volumes, from.job.Namespace(), to, func(runs []*run) (err error) {
		r := runs[0]
		r.acceptsLoss = consent.CoversVolume(from.Volume)
		err = r.sync(ctx, from.job.Namespace())
		if err == nil {
			err = r.checkLimit(from)
		}
		if err == nil {
			m, err = s.backUpTogether(ctx, runs, from.job.Namespace(), report)
		}
		return err
	})
	if m != nil {
		m.To = to.nameFor(p)
	}
	if err != nil {
		return m, api.Errorf(api.CodeConflict, "%s to %s: %v", from.instance(), to.nameFor(p), errorFor(p, err))
	}
	return m, nil
}

// ListVolumeBackups implements api.VolumeBackups.
func (s *Service) ListVolumeBackups(ctx context.Context, name string,
	of api.VolumeBackupSelector) (*api.VolumeBackupList, error) {
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	f, err := s.find(ctx, stores, name, of.Instance)
	if err == nil && of.Backup != "" {
		f.backups, err = f.selected(of.Backup)
	}
	if p := api.PermissionsFrom(ctx); err == nil {
		err = errorFor(p, inPool(ctx, &s.listings, p.Who, func() error { return measureLogs(ctx, f.backups) }))
	}
	if err != nil {
		return nil, err
	}
	list := &api.VolumeBackupList{Backups: []api.VolumeBackup{}, Errors: f.errors}
	for _, m := range f.backups {
		list.Backups = append(list.Backups, m.VolumeBackup)
	}
	return list, nil
}

// VerifyVolumeBackups implements api.VolumeBackups.
func (s *Service) VerifyVolumeBackups(ctx context.Context, name string, of api.VolumeBackupSelector,
	w api.WriteMeta) error {
	ctx, stores, end, err := s.beginFor(ctx, api.CapRun, name)
	if err != nil {
		return err
	}
	defer end()
	f, err := s.findFor(ctx, stores, api.CapRun, name, of)
	if err != nil {
		return err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	if past := where(f.backups, func(m *manifest) bool { return !m.Foreign }); len(past) > 0 {
		f.backups = past
	}
	w = auditlog.About(w, f.backups[0].fullName(), auditlog.Fields("instance", of.Instance))
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return err
	}
	for _, m := range newestOfEachRepository(f.backups) {
		if failed := s.verify(ctx, m); failed != nil {
			err = cmp.Or(err, verifyError(api.PermissionsFrom(ctx), f.backups, m, failed))
		}
	}
	err = cmp.Or(err, f.storeError())
	err = orLeaderChange(ctx, stores, err)
	s.audit.RecordFailure(ctx, w.Audit, err)
	return err
}

// verify reads back the repository of m.
func (s *Service) verify(ctx context.Context, m *manifest) error {
	return s.withRunOf(ctx, m, func(r *run) error { return r.verify(ctx, m.repository) })
}

// withRunOf works on the repository of m. If a volume has the data of m, it records the results in that volume's row.
func (s *Service) withRunOf(ctx context.Context, m *manifest, synced func(*run) error) error {
	to := m.repository.store
	work := func(r *run) error {
		if err := r.sync(ctx, m.namespace()); err != nil {
			return err
		}
		return synced(r)
	}
	for _, v := range s.replica.Snapshot().BackedUpVolumes() {
		status, ok := v.Store(to.to)
		if !ok {
			continue
		}
		sameData := v.Volume == m.Volume && v.Lineage == m.Lineage
		if !sameData {
			continue
		}
		if status.Repository == "" || strings.HasPrefix(status.Repository, m.namespace()+"/") {
			return s.withRuns(ctx, []fsm.BackedUpVolume{v}, m.namespace(), to,
				func(runs []*run) error { return work(runs[0]) })
		}
	}
	var lost fsm.BackedUpVolume
	lost.Volume = m.Volume
	return s.exclusively(ctx, m.namespace(), m.Volume, m.Lineage, func() error { return work(s.newRun(lost, to)) })
}

// verifyError describes the failed check of the repository whose newest backup is m.
func verifyError(p *api.Permissions, all []*manifest, m *manifest, err error) error {
	advice := ""
	newest := where(all, func(o *manifest) bool { return o.Instance == m.Instance && o.To == m.To })[0]
	if isDamage(err) {
		switch {
		case newest == m:
			advice = ". To store a fresh copy, run 'cube volume backup now " + m.fullName() + "'"
		case p.SeesAll():
			advice = ". Newer backups are intact. To give up the old ones, delete " + m.repository.folder() + " there"
		default:
			advice = ". Newer backups are intact"
		}
	}
	return api.Errorf(api.CodeConflict, "backups of %s up to %.8s in %s: %v%s", m.Instance, m.ID, m.To,
		errorFor(p, err), advice)
}

// ReadVolumeBackup implements api.VolumeBackups.
func (s *Service) ReadVolumeBackup(ctx context.Context, name string, of api.VolumeBackupSelector,
	path string) (io.ReadCloser, error) {
	ctx, stores, end, err := s.beginFor(ctx, api.CapExec, name)
	if err != nil {
		return nil, err
	}
	m, err := s.findData(ctx, stores, name, of)
	if err != nil {
		end()
		return nil, err
	}
	return background.Pipe(ctx, func(ctx context.Context, to *io.PipeWriter) error {
		defer end()
		return orLeaderChange(ctx, stores, s.dump(ctx, m, path, to))
	}), nil
}

func (s *Service) dump(ctx context.Context, m *manifest, path string, to *io.PipeWriter) error {
	err := inPool(ctx, &s.downloads, api.RootNamespaceOf(m.Job), func() error {
		return s.read(ctx, m, func() error {
			return m.dump(ctx, path, func(ctx context.Context) io.Writer { return interruptibleWriter{ctx, to} })
		})
	})
	if err != nil {
		return api.Errorf(api.CodeConflict, "%v", errorFor(api.PermissionsFrom(ctx), err))
	}
	return nil
}

// dump writes a path of a backup. Only the whole volume gets the database's log.
func (m *manifest) dump(ctx context.Context, path string, to func(context.Context) io.Writer) (err error) {
	var log *replayLog
	if m.pathOf(path) == "/" {
		log, err = m.openLog(ctx)
	} else if m.replay == api.ReplayToTime {
		err = failure("only the whole volume can be taken to a moment: leave out the path or -at")
	}
	if err != nil {
		return err
	}
	return m.repository.run(ctx, backup.ReadOnly, func(p restic.Repository, ctx context.Context) error {
		return log.addTo(ctx, to(ctx), func(w io.Writer) error { return p.Dump(ctx, m.ID, m.pathOf(path), w) })
	})
}

// interruptibleWriter keeps a caller who has stopped reading from holding a place in the pool.
type interruptibleWriter struct {
	ctx context.Context
	to  *io.PipeWriter
}

func (w interruptibleWriter) Write(p []byte) (int, error) {
	defer context.AfterFunc(w.ctx, func() {
		w.to.CloseWithError(failure("the download broke off: run 'cube volume backup verify'"))
	})()
	defer stall.Progress(w.ctx)
	return w.to.Write(p)
}

// VolumeRepositories implements api.VolumeBackups.
func (s *Service) VolumeRepositories(ctx context.Context, name string,
	of api.VolumeBackupSelector) (out []api.VolumeRepository, _ error) {
	// The result has the store's address, and a password that can't be revoked.
	if err := api.PermissionsFrom(ctx).Require(api.CapExec, api.AllNamespaces); err != nil {
		return nil, err
	}
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	f, err := s.findFor(ctx, stores, api.CapExec, name, of)
	if err != nil {
		return nil, err
	}
	past := where(f.backups, func(m *manifest) bool { return !m.Foreign }) // The CLI selects the first repository.
	for _, m := range newestOfEachRepository(append(past, f.backups...)) {
		r := m.repository
		out = append(out, api.VolumeRepository{Instance: m.Instance, Location: r.ResticLocation(r.folder()),
			Password: r.password()})
	}
	return out, nil
}
