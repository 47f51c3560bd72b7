package view

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// BackedUpData returns the volumes that the caller can see and that are or were backed up, once each.
func BackedUpData(p *api.Permissions, s *fsm.Snapshot, bindings []api.VolumeBinding) (out []api.VolumeData) {
	seen := map[string]bool{}
	for _, b := range bindings {
		if seen[b.VolumeID] || !p.Sees(b.Job) {
			continue
		}
		seen[b.VolumeID] = true
		if d := s.VolumeData(b.NodeID, b.Volume); len(d.Backups) > 0 && p.Sees(d.Job) {
			d.Backups = FilterVolumeBackups(p, d.Backups)
			d.Rehearsals = FilterRehearsals(p, d.Rehearsals)
			out = append(out, d)
		}
	}
	return out
}

// BackupProblems returns the problems with the backups of the bindings' volumes, errors first.
func BackupProblems(p *api.Permissions, s *fsm.Snapshot, bindings []api.VolumeBinding,
	now time.Time) (out []api.Problem) {
	for _, d := range BackedUpData(p, s, bindings) {
		if d.Unused && d.Lost { // Its job no longer uses it, and no backup could ever fix the problem.
			continue
		}
		if problem, ok := wording.VolumeBackupProblem(&d, now); ok {
			out = append(out, problem)
		}
		if problem, ok := wording.LogGapProblem(&d, now); ok {
			out = append(out, problem)
		}
		v, _ := s.BackedUpVolumeAt(d.NodeID, d.Volume)
		if problem, ok := wording.RehearsalProblem(&d); ok && s.RehearsalInterval(v) > 0 {
			out = append(out, problem)
		}
	}
	if len(s.Settings().Backups) == 0 {
		out = nil // The problems so far describe stores that are gone.
		for _, b := range bindings {
			if b.Borrowed || !p.Sees(b.Job) {
				continue
			}
			if isNeeded(s, &b) && s.Job(b.Job).ForSlot(b.Slot).BacksUp(b.Volume) {
				out = append(out, wording.NoStoreProblem(&b))
			}
		}
	}
	slices.SortStableFunc(out, func(a, b api.Problem) int { return cmp.Compare(a.Severity, b.Severity) })
	return out
}

// FilterVolumeBackups hides the stores' addresses, and the errors that may contain them, unless the caller sees all
// namespaces. It modifies stores.
func FilterVolumeBackups(p *api.Permissions, stores []api.VolumeBackupStatus) []api.VolumeBackupStatus {
	if p.SeesAll() {
		return stores
	}
	for i := range stores {
		s := &stores[i]
		s.To = fmt.Sprint("store ", i+1)
		if s.Error != "" {
			s.Error = "for details, start a backup or ask an operator"
		}
		if s.Log != nil && s.Log.Error != "" {
			s.Log.Error = "for details, start a backup or ask an operator"
		}
		if s.Damage != "" {
			s.Damage = "ask an operator for details"
		}
	}
	return stores
}

// FilterRehearsals hides why a rehearsal has failed, which may name a store, unless the caller sees all namespaces.
func FilterRehearsals(p *api.Permissions, r api.Rehearsals) api.Rehearsals {
	if !p.SeesAll() && r.Failed.Failure != "" {
		r.Failed.Failure = "for details, start a rehearsal or ask an operator"
	}
	return r
}
