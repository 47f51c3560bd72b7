package volumebackup

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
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
	for _, from := range selected {
		if !w.Consent.CoversVolume(from.Volume) {
			continue
		}
		if err := replica.AuthorizeLoss(api.PermissionsFrom(ctx), api.Loss{Job: from.job.Name}); err != nil {
			return nil, err
		}
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	w = auditlog.About(w, selected[0].fullName(), auditlog.Fields("instance", of.Instance))
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	if err := s.acceptRollbacks(ctx, selected, w.Consent); err != nil {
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

// selectSources returns at least one volume that the caller may back up.
func (s *Service) selectSources(p *api.Permissions, name, instance string) (selected []*source, _ error) {
	if err := s.replica.Snapshot().CheckNotHeld(); err != nil {
		return nil, err
	}
	all := findSources(s.replica.Snapshot())
	for _, v := range all {
		if !p.Sees(v.job.Name) {
			continue
		}
		if matchesVolume(name, v.job.Namespace(), v.Volume) && matchesInstance(instance, v.instance()) {
			selected = append(selected, v)
		}
	}
	if len(selected) == 0 {
		return nil, api.Errorf(api.CodeNotFound, "no instance%.80s has a volume %.80q that gets backups. It needs files, and must not have backup = false: see 'cube volume list'", strings.TrimRight(" "+instance, " "), name)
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
	found, err := s.awaitSchedule(ctx, from.VolumeKey)
	if err != nil {
		return nil, err
	}
	state := s.replica.Snapshot()
	v, _ := state.BackedUpVolume(from.Ref)
	volumes := append([]fsm.BackedUpVolume{v}, found[from.VolumeKey].companions(state, to.to)...)
	err = s.withRuns(ctx, volumes, from.job.Namespace(), to, func(runs []*run) (err error) {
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

// awaitSchedule returns the sources once the volume's row is up to date. The loop may not have seen the volume yet, and
// a database may not have said yet which kind of backup it can have.
func (s *Service) awaitSchedule(ctx context.Context, key fsm.VolumeKey) (sources, error) {
	deadline := time.Now().Add(logPatience)
	for {
		state := s.replica.Snapshot()
		found := findSources(state)
		for _, c := range scheduleChanges(state, found, s.addresses()) {
			if _, err := s.replica.Apply(c, replica.LoopOrigin("volume-backup")); err != nil {
				return nil, err
			}
		}
		from := found[key]
		if from == nil || !from.active || !from.awaitsFinding(state) || time.Now().After(deadline) {
			return found, nil
		}
		if !signal.Pause(ctx, passInterval/4) {
			return nil, context.Cause(ctx)
		}
	}
}
