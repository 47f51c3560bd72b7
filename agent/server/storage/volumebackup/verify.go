package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/agent/server/core/auditlog"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/restic"
)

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

// verify reads all data of a repository. If it is intact, the operator has repaired any damage that was found earlier.
func (r *run) verify(ctx context.Context, repo repository) error {
	if err := r.readPart(ctx, repo, 1, 1); err != nil {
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
		if err := r.readLogPart(ctx, name, 1, 1); err != nil {
			return err
		}
	}
	return nil
}

// readBack reads the next part of the repository that has the latest backup.
func (r *run) readBack(ctx context.Context) error {
	part := r.status.PartsRead%readBackParts + 1
	err := r.readPart(ctx, r.latestBackup().repository, part, readBackParts)
	if err == nil {
		err = r.readLogPart(ctx, r.currentArchive(), part, readBackParts)
	}
	switch {
	case err == nil:
		r.step(backupstate.PartRead{At: r.now()})
	case !isDamage(err):
		r.step(backupstate.CheckFailed{Error: "failed to read back the stored data: " + err.Error()})
	}
	return err
}

// readPart checks a repository, reads one of some parts of its data, and records any damage.
func (r *run) readPart(ctx context.Context, repo repository, part, parts int) error {
	backups := where(r.backups, repo.holds)
	err := repo.check(ctx, backups, fmt.Sprintf("%d/%d", part, parts))
	if err == nil {
		err = checkOwnLogs(ctx, backups, part, parts)
	}
	if isDamage(err) {
		r.recordDamage(ctx, repo, err)
	}
	return err
}

// recordDamage also records it in the store, where it outlives the cluster's state.
func (r *run) recordDamage(ctx context.Context, repo repository, finding error) {
	if repo.holds(r.latestBackup()) {
		r.step(backupstate.DamageFound{Finding: finding.Error(), At: r.now()})
	}
	// Another cluster's repository also looks damaged while that cluster prunes it.
	if backups := where(r.backups, repo.holds); len(backups) == 0 || backups[0].fromThisCluster() {
		_ = repo.put(ctx, repo.record(damageFile), nil) // This fails if the store is full. The row also records damage.
	}
}

// read runs work that reads a backup. If that runs into damage, the repository is checked. The error itself proves
// nothing, because it may come from a node.
func (s *Service) read(ctx context.Context, m *manifest, work func() error) error {
	err := s.readers.read(ctx, m.repository.name, work)
	if err == nil || m.Damaged {
		return err
	}
	if mayBeDamage(err) {
		select {
		case s.suspects <- m:
		default:
		}
	}
	return err
}

// mayBeDamage is isDamage for an error that may have come from a node, as text.
func mayBeDamage(err error) bool {
	return isDamage(err) || strings.Contains(err.Error(), restic.ErrDamaged.Error())
}

func (s *Service) verifySuspects(ctx context.Context) error {
	for {
		select {
		case m := <-s.suspects:
			if m.repository.leadership.Err() == nil {
				_ = s.verify(ctx, m) // It records what it finds.
			}
		case <-ctx.Done():
			return nil
		}
	}
}
