package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/api/brief"
	"cube/fsm/backupstate"
	"cube/internal/lib/restic"
)

const (
	// maxUnscheduled limits the backups that 'backup now' or repeated stops can add. A new backup never deletes one
	// that hasn't expired, so they would otherwise fill the store.
	maxUnscheduled = 100
	// maxLifetime keeps the product of every and keep from overflowing.
	maxLifetime = 100 * 365 * 24 * time.Hour
)

// lifetime returns how long a new backup is protected.
func lifetime(p api.VolumeBackupPolicy) time.Duration {
	keep := time.Duration(max(p.Keep, 1))
	return min(p.Every, maxLifetime/keep) * keep
}

// Of the backups that follow a volume's changes, all stay for minLifetime, and then one for each hour of a day.
const (
	minLifetime = 15 * time.Minute
	hoursKept   = 24
)

// thin sets the expiry of the backups that have a Spacing. Each stays for as long as it is the one that has the volume
// as it was at a full hour, or at one of the last Keep multiples of its Spacing. These times are the same for all
// volumes, so the backups of an instance go by whole moments. And data that was there for days stays, however quickly
// it came. The backups must be sorted newest first.
func thin(backups []*manifest, now time.Time) {
	replaced := map[string]time.Time{} // by repository
	for _, m := range backups {
		until := cmp.Or(replaced[m.repository.name], now)
		replaced[m.repository.name] = m.Time
		if m.Spacing == 0 {
			continue
		}
		tiers := []api.VolumeBackupPolicy{{Every: time.Hour, Keep: hoursKept}, {Every: m.Spacing, Keep: m.Keep}}
		for _, keep := range tiers {
			if last := until.Add(-1).Truncate(keep.Every); !last.Before(m.Time) {
				m.Expires = api.Latest(m.Expires, last.Add(lifetime(keep)))
			}
		}
	}
}

// unscheduled reports whether a backup that starts now is earlier than its policy asks for.
func (r *run) unscheduled(p api.VolumeBackupPolicy) bool {
	own := where(r.backups, repository{r.store, r.status.Repository}.holds)
	return !r.thinned && len(own) > 0 && r.now().Sub(own[0].Time).Abs() < p.Every
}

// checkLimit refuses an unscheduled backup if the volume has too many. It never holds up the schedule.
func (r *run) checkLimit(from *source) error {
	protected := where(r.backups, func(m *manifest) bool {
		return m.repository.name == r.status.Repository && m.Unscheduled && m.Expires.After(r.now())
	})
	if len(protected) < maxUnscheduled || !r.unscheduled(from.policy) {
		return nil
	}
	return failure("the volume has %d unscheduled backups that have not expired: wait for the schedule, or ask an administrator to run 'cube volume backup expire'", len(protected))
}

// ExpireVolumeBackups implements api.VolumeBackups.
func (s *Service) ExpireVolumeBackups(ctx context.Context, name string, r api.VolumeBackupExpiry,
	w api.WriteMeta) (changed []api.VolumeBackup, _ error) {
	if r.Backup == "" || r.After < 0 {
		return nil, api.Errorf(api.CodeInvalid, `give a backup's ID or "all", and an age that is not negative`)
	}
	fields := auditlog.Fields("instance", r.Instance, "backup", r.Backup, "after", brief.Duration(r.After))
	if r.Backup == "all" {
		r.Backup = ""
	}
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	f, err := s.findFor(ctx, stores, api.CapOperator, name, r.VolumeBackupSelector)
	if err != nil {
		return nil, err
	}
	if err := f.storeError(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	own := where(f.backups, (*manifest).fromThisCluster)
	if len(own) == 0 {
		return nil, api.Errorf(api.CodeConflict, "backup %.8s was made by other servers, which may still be running: if they are gone, delete %s in %s", f.backups[0].ID, f.backups[0].repository.folder(), f.backups[0].To)
	}
	w = auditlog.About(w, own[0].fullName(), fields)
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	changed = []api.VolumeBackup{}
	for _, m := range newestOfEachRepository(own) {
		failed := s.withRunOf(ctx, m, func(run *run) error {
			done, err := run.expire(ctx, where(own, m.repository.holds), r.After)
			changed = append(changed, done...)
			return err
		})
		err = cmp.Or(err, failed)
	}
	err = orLeaderChange(ctx, stores, err)
	s.audit.RecordFailure(ctx, w.Audit, err)
	return changed, err
}

// expire shortens the lifetime of some backups of one repository. It doesn't leave their deletion to the next backup,
// because the store may be too full for one.
func (r *run) expire(ctx context.Context, selected []*manifest,
	after time.Duration) (changed []api.VolumeBackup, _ error) {
	repo := selected[0].repository
	for _, m := range where(r.backups, repo.holds) {
		at := m.Time.Add(after)
		sameID := func(o *manifest) bool { return o.ID == m.ID }
		if !at.Before(m.Expires) || !slices.ContainsFunc(selected, sameID) {
			continue
		}
		m.Expires = at
		m.Spacing = 0
		content, err := m.encode()
		if err == nil {
			err = repo.put(ctx, m.file(), content)
		}
		if err != nil {
			return changed, err
		}
		m.To = repo.to
		changed = append(changed, m.VolumeBackup)
	}
	return changed, r.deleteExpired(ctx, repo)
}

// deleteExpired applies the policy of a repository's newest backup.
func (r *run) deleteExpired(ctx context.Context, repo repository) error {
	backups := where(r.backups, repo.holds)
	if len(backups) == 0 || backups[0].Damaged {
		return nil
	}
	thin(backups, r.now())
	return r.readers.unlessRead(repo.name, func() error {
		staying := retained(backups, max(backups[0].Keep, 1), r.now())
		if err := repo.retain(ctx, backups, staying); err != nil {
			return err
		}
		r.backups = where(r.backups, func(m *manifest) bool { return !repo.holds(m) || slices.Contains(staying, m) })
		r.step(backupstate.Pruned{Bases: r.logBases()})
		return r.trimLogs(ctx, repo, backups)
	})
}

// retained returns the backups to keep: those that haven't expired, the first keep good ones, and up to two after which
// the data shrank by a quarter or more. A database starts over in a volume that was wiped, and backups of that must not
// push out the last real one. The two are the newest and the largest, so that neither an earlier cleanup nor a later
// one takes its place.
func retained(backups []*manifest, keep int, now time.Time) []*manifest {
	kept := []*manifest{backups[0]}
	// A job with a dump gets a backup of its files when it stops. Their sizes can't be compared.
	for _, dump := range []bool{false, true} {
		good := where(backups, func(m *manifest) bool { return m.Dump == dump })
		kept = append(kept, beforeShrinking(good, keep)...)
		newest := good[:min(keep, len(good))]
		kept = append(kept, newest...)
		// A base lacks the log that a backup after a stop has. So that one seems to be before a shrinking, and must not
		// take the place of a base that really is.
		newestBases := max(len(where(newest, (*manifest).isBase)), 1)
		kept = append(kept, beforeShrinking(where(good, (*manifest).isBase), newestBases)...)
	}
	return where(backups, func(m *manifest) bool { return m.Expires.After(now) || slices.Contains(kept, m) })
}

// beforeShrinking looks at the backups beyond the first keep, and selects those whose successor is more than a quarter
// smaller. It returns the newest and the largest of them. Both are nil if there is none.
func beforeShrinking(good []*manifest, keep int) []*manifest {
	var newest, largest *manifest
	for i := keep; i < len(good); i++ {
		m, successor := good[i], good[i-1]
		if successor.Size < m.Size-m.Size/4 {
			newest = cmp.Or(newest, m)
			if largest == nil || m.Size > largest.Size {
				largest = m
			}
		}
	}
	return []*manifest{newest, largest}
}

// retain deletes the repository's backups that aren't staying, and the snapshots without a manifest. The manifests
// go first, so an interruption leaves no backup that is listed but incomplete.
func (r repository) retain(ctx context.Context, backups, staying []*manifest) error {
	if len(staying) == len(backups) {
		return nil
	}
	var kept []string
	for _, m := range slices.Backward(backups) {
		if slices.Contains(staying, m) {
			kept = append(kept, path.Join(r.folder(), "snapshots", m.ID))
		} else if err := r.delete(ctx, m.file()); err != nil {
			return err
		}
	}
	slices.Sort(kept)
	if err := r.deleteExcept(ctx, kept, "snapshots", "locks"); err != nil {
		return err
	}
	if err := r.run(ctx, backup.FullAccess, restic.Repository.Prune); err != nil {
		return fmt.Errorf("prune: %w", err)
	}
	return nil
}
