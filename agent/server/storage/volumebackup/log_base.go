package volumebackup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"cube/agent/server/storage/backup"
	"cube/agent/server/storage/walarchive"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/backoff"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/restic"
	"cube/internal/lib/share"
)

// logBase is the part of a manifest that lets a restore add the database's log.
type logBase struct {
	Archive string // NAMESPACE/VOLUME/HISTORY-SYSTEM-TIMELINE-GENERATION; it continues the log from End on
	System  uint64
	// Span is the least that the files need to start. Its bytes are in the base's own archive; see ownLog.
	pgwal.Span
	Complete time.Time // every commit before End is from this moment or earlier
}

func (b *logBase) identity() string { return fmt.Sprintf("%d-%d-", b.System, b.Timeline) }

func (s store) archive(name string) walarchive.Archive {
	return walarchive.Archive{Store: s.Store, Folder: s.path("log", name), Key: s.key, Leads: s.leads}
}

// archivePrefix starts the names of the archives that this cluster may write for the volume's present data.
func (s store) archivePrefix(namespace string, v fsm.BackedUpVolume) string {
	history := v.Lineage + " " + v.Restore
	for _, fork := range s.ancestry {
		history += fmt.Sprint(" ", fork.UnixMilli())
	}
	return path.Join(namespace, v.Volume, s.key.VolumeBackupHash("history", history)[:12]+"-")
}

func (s store) slotFor(address string) string {
	return pgwal.SlotPrefix + s.key.VolumeBackupHash("slot", address)[:8]
}

// logPool is separate for each store, so that one that hangs doesn't hold up the others.
func (s *Service) logPool(to string) *share.ByRoot {
	pool, _ := s.logPools.LoadOrStore(to, &share.ByRoot{})
	return pool.(*share.ByRoot)
}

// ownLog names the archive with the log that was written while a base was copied. The continuous archive had it first,
// but that is trimmed and can break. A base must stay restorable for as long as it is kept.
func (m *manifest) ownLog() string { return fmt.Sprintf("%s.%.8s", m.Log.Archive, m.ID) }

// openOwnLog returns an error that wraps backup.ErrDamaged if a piece is missing.
func (m *manifest) openOwnLog(ctx context.Context) (walarchive.Index, error) {
	x, err := m.repository.archive(m.ownLog()).List(ctx)
	if end, _, _ := x.Reach(m.Log.Start); err == nil && end < m.Log.End {
		err = m.ownLogError(&walarchive.BrokenError{At: end})
	}
	return x, err
}

// ownLogError turns a break in a base's own log into damage of the backup.
func (m *manifest) ownLogError(err error) error {
	if broken, ok := errors.AsType[*walarchive.BrokenError](err); ok {
		return failure("%w: backup %.8s can't start, because %v", backup.ErrDamaged, m.ID, broken)
	}
	return err
}

// checkOwnLogs looks for holes in the own logs of the bases among some backups, and reads a part of each.
func checkOwnLogs(ctx context.Context, backups []*manifest, part, parts int) error {
	for _, m := range where(backups, (*manifest).isBase) {
		x, err := m.openOwnLog(ctx)
		if err == nil {
			err = x.Check(ctx, m.Log.Start, part, parts)
		}
		if err != nil {
			return m.ownLogError(err)
		}
	}
	return nil
}

func (m *manifest) isBase() bool { return m.Log != nil }

// readControl reads the file pg_control of the database in a directory of the backup.
func (m *manifest) readControl(ctx context.Context, directory string) (pgwal.Control, error) {
	var file controlFile
	err := m.repository.run(ctx, backup.ReadOnly, func(p restic.Repository, ctx context.Context) error {
		return p.Dump(ctx, m.ID, path.Join(directory, "global/pg_control"), &file)
	})
	control, intact := pgwal.ParseControl(file.content.Bytes())
	if err == nil && !intact {
		err = failure("PostgreSQL wrote to pg_control just as it was copied: try again")
	}
	return control, err
}

// controlFile takes the content of pg_control, which a tenant could make as large as it likes.
type controlFile struct{ content bytes.Buffer }

func (c *controlFile) Write(p []byte) (int, error) {
	if c.content.Len() > pgwal.PageSize {
		return 0, errors.New("pg_control is too large")
	}
	return c.content.Write(p)
}

// baseDue reports whether a working log needs a base backup before the next scheduled backup. Each backup reads the
// database, so a log that keeps breaking gets them less and less often.
func (s *Service) baseDue(v fsm.BackedUpVolume, from *source, row backupstate.Store) bool {
	f := s.follower(logKeyOf(v, row.To))
	if f == nil || from == nil {
		return false
	}
	if !from.active || !v.TakesBackups(row) {
		return false
	}
	logCurrent := row.Log.Archive != "" && row.Log.Until.IsZero()
	hasBase := row.Bases.Archive == row.Log.Archive && row.Bases.Latest
	if !logCurrent || hasBase {
		return false
	}
	if from.check(s.replica.Snapshot()) != nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	lastRoundWorked := f.last.err == nil && !f.last.started.IsZero()
	if !lastRoundWorked {
		return false
	}
	elapsed := s.replica.Time().Sub(f.lastBase)
	retries := max(f.bases-1, row.Failures)
	return elapsed >= backoff.Delay(quietRetry, row.Every, retries)
}

// countBase notes an attempt that baseDue has asked for.
func (s *Service) countBase(v fsm.BackedUpVolume, row backupstate.Store) {
	if f := s.follower(logKeyOf(v, row.To)); f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.bases++
		if s.replica.Time().Sub(f.lastBase) > 2*row.Every {
			f.bases = 1
		}
		f.lastBase = s.replica.Time()
	}
}

// oldestBase returns the backup from which an archive is kept, or nil. Backups that outlive their expiry, such as the
// last one before the data shrank, don't keep the log of all the time since.
func oldestBase(backups []*manifest, archive string, now time.Time) (oldest *manifest) {
	for _, m := range backups {
		if !m.isBase() || m.Log.Archive != archive {
			continue
		}
		if oldest == nil || m.Expires.After(now) {
			oldest = m
		}
	}
	return oldest
}

// archivesOf returns the archives that some backups are bases of, in the same order.
func archivesOf(backups []*manifest) (names []string) {
	for _, m := range backups {
		if m.isBase() && !slices.Contains(names, m.Log.Archive) {
			names = append(names, m.Log.Archive)
		}
	}
	return names
}

func ownLogsOf(backups []*manifest) (names []string) {
	for _, m := range where(backups, (*manifest).isBase) {
		names = append(names, m.ownLog())
	}
	return names
}

func (r *run) logBases() backupstate.Bases {
	present := where(r.backups, func(m *manifest) bool {
		return m.hasPresentData(r.volume) && !m.Damaged
	})
	names := archivesOf(present)
	if len(names) == 0 {
		return backupstate.Bases{}
	}
	return backupstate.Bases{Archive: names[0], Since: oldestBase(present, names[0], r.now()).Log.Complete,
		Latest: present[0].isBase()}
}

func (r *run) currentArchive() string {
	if f := r.follower(); f != nil {
		return f.archive()
	}
	return r.status.Log.Archive
}

// readLogPart looks for holes in an archive, and reads a part of it. Damage ends the archive.
func (r *run) readLogPart(ctx context.Context, name string, part, parts int) error {
	base := oldestBase(r.backups, name, r.now())
	if base == nil {
		return nil
	}
	x, err := r.store.archive(name).List(ctx)
	if err == nil {
		err = x.Check(ctx, base.Log.End.Page(), part, parts)
	}
	if f := r.follower(); f != nil && walarchive.EndsArchive(err) {
		f.endArchive(name, err)
	}
	return base.explainBreak(err)
}

// trimLogs deletes the log that no backup needs, once some of a repository's backups are gone.
func (r *run) trimLogs(ctx context.Context, repo repository, before []*manifest) error {
	names := archivesOf(before)
	if len(names) == 0 {
		return nil
	}
	names = append(names, ownLogsOf(before)...)
	listing, cancel := untilStalled(ctx, listTimeout)
	defer cancel()
	files, err := r.store.Files(listing, r.store.path("log", path.Dir(repo.name)))
	if err != nil {
		return err
	}
	prefix := r.store.archivePrefix(before[0].namespace(), r.volume)
	if r.currentArchive() == "" || slices.ContainsFunc(r.backups, func(m *manifest) bool { return m.Damaged }) {
		files = nil // A new archive may be starting, or the manifest of a base may be unreadable.
	}
	for _, f := range files { // An archive may have ended before it got a base, or a base may have failed.
		archive := path.Base(path.Dir(f.Name))
		name := path.Join(path.Dir(repo.name), archive)
		if strings.HasPrefix(name, prefix) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	kept := ownLogsOf(r.backups)
	for _, name := range names {
		if slices.Contains(kept, name) {
			continue
		}
		x, err := r.store.archive(name).List(ctx)
		if err != nil {
			return err
		}
		base := oldestBase(r.backups, name, r.now())
		switch {
		case base != nil:
			err = x.Trim(ctx, base.Log.End.Page())
		case name != r.currentArchive():
			err = x.Delete(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
