package volumebackup

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/protocol/rpc"
)

// This file lets the volumes of an instance share one pause, so that their backups are of one moment. Each still has
// its own repository and its own row. If one fails, the others go on, unless the pause itself has failed.

// pauses reports whether the volume's backups pause its writers.
func (v *source) pauses() bool { return !v.isDump() && !v.policy.NoPause && v.policy.Continuous == "" }

// join sets source.together. Two volumes belong together if an instance writes to both, or if both belong with a third.
func (found sources) join(s *fsm.Snapshot) {
	byInstance := map[[2]string]*source{}
	for _, v := range found {
		if !v.pauses() {
			continue
		}
		for _, b := range s.VolumeBindingsOn(v.NodeID, v.Volume) {
			if b.Use.Unused {
				continue
			}
			key := [2]string{b.NodeID, b.Instance()}
			byInstance[key] = cmp.Or(byInstance[key], v)
			v.joinWith(byInstance[key])
		}
	}
	for _, v := range found {
		v.shareSchedule()
	}
}

func (v *source) joinWith(o *source) {
	if v == o {
		return
	}
	all := slices.Concat(v.together, o.together, []*source{v, o})
	slices.SortFunc(all, func(a, b *source) int { return cmp.Compare(a.Volume, b.Volume) })
	all = slices.Compact(all)
	for _, member := range all {
		member.together = all
	}
}

// shareSchedule gives the volume the shortest interval of those that it is copied with, and their longest pause.
func (v *source) shareSchedule() {
	v.ownEvery = v.policy.Every
	v.watched = v.follows
	for _, o := range v.together {
		v.watched = v.watched || (o.follows && v.active)
		v.policy.Every = min(v.policy.Every, o.policy.Every)
		v.policy.MaxPause = max(v.policy.MaxPause, o.policy.MaxPause)
	}
}

// lifetimeAt returns how long a new backup is protected. In each interval of the volume's own policy, one backup lasts
// as long as that says. Those that it only gets for the sake of other volumes go sooner.
func (v *source) lifetimeAt(now time.Time, earlier []*manifest) time.Duration {
	own := lifetime(api.VolumeBackupPolicy{Every: max(v.ownEvery, v.policy.Every), Keep: v.policy.Keep})
	covers := func(m *manifest) bool { return now.Sub(m.Time) < v.ownEvery && m.Expires.Sub(m.Time) >= own }
	if slices.ContainsFunc(earlier, covers) {
		return lifetime(v.policy)
	}
	return own
}

// companions returns the other volumes that a backup to a store would take along now. v may be nil.
func (v *source) companions(state *fsm.Snapshot, to string) (others []fsm.BackedUpVolume) {
	if v == nil || v.empty(state) { // Its attempts fail, and must not pause anything.
		return nil
	}
	for _, o := range v.together {
		row, _ := state.BackedUpVolume(o.Ref)
		status, _ := row.Store(to)
		if o == v || !row.TakesBackups(status) {
			continue
		}
		if o.check(state) == nil && !o.empty(state) {
			others = append(others, row)
		}
	}
	return others
}

// lacksCommonMoment reports whether the latest backups of a volume and its companions are from different pauses,
// although none has failed. That happens when one of them is restored.
func (v *source) lacksCommonMoment(state *fsm.Snapshot, s backupstate.Store) bool {
	return slices.ContainsFunc(v.companions(state, s.To), func(row fsm.BackedUpVolume) bool {
		other, _ := row.Store(s.To)
		working := s.Failures+other.Failures == 0 && s.Damage+other.Damage == ""
		return working && other.Synced && other.LatestMoment() != s.LatestMoment()
	})
}

// backUpTogether is backUp for the first of the runs. It takes the others along, and their rows get their results.
func (s *Service) backUpTogether(ctx context.Context, runs []*run, namespace string,
	progress func(api.VolumeBackupProgress)) (*manifest, error) {
	joining := slices.Clone(runs[:1])
	for _, r := range runs[1:] {
		if r.prepare(ctx, namespace) == nil && !r.status.Undecided().Any() { // Otherwise, its status says why.
			joining = append(joining, r)
		}
	}
	joint, began := rpc.JointBackup{ID: rand.Text()}, s.replica.Time()
	for _, r := range joining {
		joint.Volumes = append(joint.Volumes, r.volume.Volume)
	}
	var others sync.WaitGroup
	defer others.Wait()
	for _, r := range joining {
		r.joint, r.began = joint, began
	}
	for _, r := range joining[1:] {
		others.Go(func() { _, _ = s.backUp(ctx, r, func(api.VolumeBackupProgress) {}) })
	}
	return s.backUp(ctx, runs[0], progress)
}

// otherMoments warns about the volumes that were copied in one pause with a backup, but keep other data when that is
// restored. node has the backup's volume.
func otherMoments(p *api.Permissions, state *fsm.Snapshot, m *manifest, node string) (warnings []api.Problem) {
	found := findSources(state)
	v := found[fsm.VolumeKey{NodeID: node, Volume: m.Volume}]
	if v == nil || m.Moment == "" {
		return nil
	}
	for _, o := range v.together {
		row, _ := state.BackedUpVolume(o.Ref)
		fits := m.goesWith(o.Volume, row.RestoredMoment) && !o.active
		if o != v && !fits && p.Sees(o.job.Name) {
			warnings = append(warnings, wording.KeepsItsData(m.Job, o.fullName()))
		}
	}
	return warnings
}

// goesWith reports whether another volume's backup of the given moment has that volume as it was in the pause of m.
func (m *manifest) goesWith(volume, moment string) bool {
	return moment != "" && (moment == m.Moment || moment == m.Unchanged[volume])
}

// commonMoment returns one backup of each of the volumes, which all count for the latest pause that they share, or nil
// if there is none. The backups of each volume must be sorted newest first.
func commonMoment(volumes [][]*manifest) []*manifest {
	pauses := slices.Concat(volumes...)
	slices.SortStableFunc(pauses, func(a, b *manifest) int { return b.Time.Compare(a.Time) })
	for _, pause := range pauses {
		var chosen []*manifest
		for _, backups := range volumes {
			fits := func(m *manifest) bool { return pause.goesWith(m.Volume, m.Moment) }
			if i := slices.IndexFunc(backups, fits); i >= 0 {
				chosen = append(chosen, backups[i])
			}
		}
		if len(chosen) == len(volumes) {
			return chosen
		}
	}
	return nil
}
