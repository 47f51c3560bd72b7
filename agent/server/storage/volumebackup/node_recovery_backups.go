package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// usableBackups returns the backups that a recovery may use. The first is what "latest" means for the data, and may
// come with an error that speaks against it. A store may have been lost with the machine, so one that can't be read
// only causes a warning if another has a backup.
func (r *nodeRecovery) usableBackups(ctx context.Context,
	d *api.VolumeData) (_ []*manifest, warnings []api.Problem, _ error) {
	ctx, stores, end, err := r.begin(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer end()
	f, err := r.find(ctx, stores, api.NamespaceOf(d.Job)+":"+d.Volume, "")
	replacesIt := func(m *manifest) bool {
		return m.Volume == d.Volume && homeOf(r.state, forPresentOwner(r.state, m)).NodeID == d.NodeID
	}
	i := slices.IndexFunc(f.backups, replacesIt)
	if err != nil || i < 0 {
		return nil, nil, cmp.Or(err, f.storeError())
	}
	for _, e := range f.errors {
		warnings = append(warnings, wording.JobWarning(d.Job,
			fmt.Sprintf("%s can't be read, and may have a newer backup: %s", e.To, e.Message), ""))
	}
	f.errors = nil
	f.backups = ofInstance(f.backups, f.backups[i].Instance)
	row, _ := r.state.BackedUpVolumeAt(d.NodeID, d.Volume)
	latest, err := f.selectBackup(ctx, api.VolumeBackupSelector{})
	if err != nil {
		return nil, warnings, err
	}
	if !latest.isPastOf(row) && !latest.isLaterThan(row, f.backups) {
		latest = cmp.Or(f.restoredData(ctx, row), latest)
	}
	switch {
	case !replacesIt(latest) || latest.Lineage != row.Lineage:
		err = fmt.Errorf("the latest backup %s is of another copy of the volume", latest)
	case !latest.isPastOf(row) && !latest.isLaterThan(row, f.backups):
		err = fmt.Errorf("the latest backup %s may have data that a restore has replaced since", latest)
	case latest.Damaged:
		err = fmt.Errorf("the latest backup %s may be damaged", latest)
	}
	others := where(f.backups, func(m *manifest) bool {
		return (m.sameHistory(latest) || m.isPastOf(row)) && !m.Damaged && !m.Foreign && !m.Dump
	})
	return append([]*manifest{latest}, others...), warnings, err
}

// restoredData returns what the volume's last restore has put into it, or nil. Until the next backup, the stores have
// nothing newer of that history.
func (f found) restoredData(ctx context.Context, row fsm.BackedUpVolume) *manifest {
	for _, s := range row.Stores {
		if row.RestoredFrom == "" || s.LastID != row.RestoredFrom {
			continue
		}
		m, err := f.selectBackup(ctx, api.VolumeBackupSelector{Backup: s.LastID})
		if err == nil && m.isBase() && m.Time.Before(s.LastGood) {
			m, err = f.selectBackup(ctx, api.VolumeBackupSelector{Backup: s.LastID, At: s.LastGood})
		}
		if err == nil {
			return m
		}
	}
	return nil
}

// chooseMoments gives each restore its backup. The volumes that share their pauses get the latest one that all have.
func (r *nodeRecovery) chooseMoments(ctx context.Context) {
	found := findSources(r.state)
	warned := map[string]bool{} // by the first volume of a set
	for i := range r.plan.Steps {
		step := &r.plan.Steps[i]
		if step.Action != api.RecoverRestore {
			continue
		}
		latest := r.past[step.Volume][0]
		from := found[fsm.VolumeKey{NodeID: r.plan.NodeID, Volume: step.Volume}]
		names, backups := r.sharePauses(ctx, step, from)
		if len(names) < 2 || r.restoreOf(step.Volume) != nil {
			r.setBackup(step, latest)
			continue
		}
		m, common := latest, commonMoment(backups)
		switch {
		case common != nil:
			m = common[slices.Index(names, step.Volume)]
		case !warned[names[0]]:
			warned[names[0]] = true
			step.Warnings = append(step.Warnings, wording.NoCommonMoment(step.Job, names))
			step.Doubt = step.Warnings[len(step.Warnings)-1].Line()
		}
		if m.ID != latest.ID {
			step.Backup = m.ID
			step.Warnings = append(step.Warnings, wording.PassedOverBackup(step.Job, step.Volume, latest.String()))
		}
		r.setBackup(step, m)
	}
}

// sharePauses returns the volumes that must be of one moment with that of a step, and the backups that each could get.
// For one that has been restored or is being restored, that is only the backup that it has got.
func (r *nodeRecovery) sharePauses(ctx context.Context, step *api.RecoveryStep, v *source,
) (names []string, backups [][]*manifest) {
	if v == nil || !v.pauses() || v.empty(r.state) {
		return nil, nil
	}
	for _, b := range r.state.AllVolumeBindings() {
		joins := slices.ContainsFunc(v.together, func(o *source) bool {
			return o.Ref.ID == b.VolumeID && !o.empty(r.state) // It gets no backups, and must not hold the others back.
		})
		related := joins || (b.Instance() == step.Instance && !b.Use.Unused)
		if !related || slices.Contains(names, b.Volume) {
			continue
		}
		if moment := r.chosenMoment(b); moment != "" {
			names, backups = append(names, b.Volume), append(backups, []*manifest{r.backupAt(ctx, b, moment)})
		} else if (joins || b.VolumeID == v.Ref.ID) && r.restores(b.Volume) {
			names, backups = append(names, b.Volume), append(backups, r.past[b.Volume])
		}
	}
	return names, backups
}

// backupAt returns a volume's backup of a moment. If the store doesn't tell, it returns a stand-in.
func (r *nodeRecovery) backupAt(ctx context.Context, b api.VolumeBinding, moment string) *manifest {
	if ctx, stores, end, err := r.begin(ctx); err == nil {
		defer end()
		f, _ := r.find(ctx, stores, api.NamespaceOf(b.Job)+":"+b.Volume, "")
		if i := slices.IndexFunc(f.backups, func(m *manifest) bool { return m.Moment == moment }); i >= 0 {
			return f.backups[i]
		}
	}
	return &manifest{VolumeBackup: api.VolumeBackup{Volume: b.Volume}, Moment: moment}
}

func (r *nodeRecovery) restores(volume string) bool {
	return slices.ContainsFunc(r.plan.Steps, func(s api.RecoveryStep) bool {
		return s.Volume == volume && s.Action == api.RecoverRestore
	})
}

// chosenMoment returns the pause that a volume is being restored to, or has been restored to on another node.
// It returns "" for any other volume.
func (r *nodeRecovery) chosenMoment(b api.VolumeBinding) string {
	if move := r.restoreOf(b.Volume); move != nil {
		return move.Backup.Moment
	}
	if row, _ := r.state.BackedUpVolumeAt(b.NodeID, b.Volume); b.NodeID != r.plan.NodeID {
		return row.RestoredMoment
	}
	return ""
}

// restoreOf returns the restore that has begun for a volume of the lost node, or nil.
func (r *nodeRecovery) restoreOf(volume string) *api.VolumeMove {
	for _, move := range r.state.VolumeMoves() {
		if move.Volume.Name == volume && move.From == r.plan.NodeID && move.IsRestore() && move.Cancelable() {
			return move
		}
	}
	return nil
}

func (r *nodeRecovery) setBackup(step *api.RecoveryStep, m *manifest) {
	step.BackupOf = m.Instance
	step.Size = m.Size
	step.Until = m.Time
	step.Move = r.restoreOf(step.Volume)
	if step.Move != nil { // Somebody may have chosen another backup or moment.
		step.To, step.ToName = step.Move.To, step.Move.ToName
		step.Until = step.Move.Backup.Time
	}
	row, _ := r.state.BackedUpVolumeAt(r.plan.NodeID, step.Volume)
	if m.Restore != row.Restore && m.ID == row.RestoredFrom && m.replay != api.ReplayAll { // See restoredData.
		step.Backup = m.ID
		if m.replay == api.ReplayToTime {
			step.At = m.Time
		}
		if restore := r.state.VolumeMove(row.Restore); restore != nil {
			step.Unchanged = restore.StartedAt
		}
	}
	for _, s := range row.Stores {
		if s.LastID == m.ID && step.Until.Equal(m.Time) {
			step.Unchanged = api.Latest(step.Unchanged, s.Watch.Unchanged)
		}
	}
	step.Lost = max(0, r.replica.Time().Sub(api.Latest(step.Until, step.Unchanged)))
	for _, w := range view.OlderDataWarnings(r.state, m.namespace(), m.Volume, step.Until) {
		step.Warnings = append(step.Warnings, w)
		step.Doubt = w.Line()
	}
}
