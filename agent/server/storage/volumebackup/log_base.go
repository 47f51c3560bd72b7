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
	"cube/internal/lib/backoff"
	"cube/internal/lib/pgwal"
	"cube/internal/lib/restic"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

// logBase is the part of a manifest that lets a restore add the database's log.
type logBase struct {
	Archive string // NAMESPACE/VOLUME/HISTORY-SYSTEM-TIMELINE-GENERATION
	pgwal.Layout
	System uint64
	// The database's log was at Start or later when it was paused, and at End at the time Complete, after the pause.
	Start, End pgwal.LSN
	Complete   time.Time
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

// logPosition returns where a database's log is now. It waits up to logPatience for a database that is starting.
func (r *run) logPosition(ctx context.Context) (logBase, error) {
	asked, deadline := r.now(), time.Now().Add(logPatience)
	last := failure("the database does not respond")
	woken := false
	for ctx.Err() == nil && time.Now().Before(deadline) {
		f := r.follower()
		if f == nil && r.now().Sub(asked) > 3*passInterval { // The loop would have started one by now.
			return logBase{}, errVolumeChanged()
		}
		if f == nil {
			signal.Pause(ctx, passInterval/4)
			continue
		}
		finished := f.rounds.Wait()
		f.mu.Lock()
		round := f.last
		f.mu.Unlock()
		if !round.started.Before(asked) {
			last = round.err
			if last == nil || walarchive.IsRefusal(last) || errors.Is(last, errNotRunning) {
				return round.base, last
			}
		}
		if !woken {
			f.checkAsked.Store(true)
			f.triggerRound()
			woken = true
		}
		signal.Wait(ctx, finished, time.Now().Add(passInterval))
	}
	return logBase{}, last
}

// beginBase notes where the log is before a backup. Call finish afterward: it makes the backup a base, or sets
// r.logError. The backup is good either way. system is 0 if the database has not answered.
func (r *run) beginBase(ctx context.Context, from *source) (system uint64, finish func(*manifest)) {
	ownerRuns := from.active && !from.lent
	if from.policy.Continuous == "" || !ownerRuns {
		return 0, func(*manifest) {}
	}
	before, err := r.logPosition(ctx)
	return before.System, func(m *manifest) {
		r.logError = err
		if err == nil {
			m.Log, r.logError = r.finishBase(ctx, m, before)
		}
	}
}

func (r *run) finishBase(ctx context.Context, m *manifest, before logBase) (*logBase, error) {
	b, err := r.logPosition(ctx)
	if err != nil {
		return nil, err
	}
	b.Start = before.End.Page()
	control, err := m.readControl(ctx, b.Directory)
	if err != nil {
		return nil, err
	}
	if b.Archive != before.Archive || !pgwal.WillReplay(control, b.System) {
		return nil, failure("the database or its log was interrupted during the backup: try again")
	}
	return &b, nil
}

// readControl returns the file pg_control of the database in a directory of the backup.
func (m *manifest) readControl(ctx context.Context, directory string) ([]byte, error) {
	var control controlFile
	err := m.repository.run(ctx, backup.ReadOnly, func(p restic.Repository, ctx context.Context) error {
		return p.Dump(ctx, m.ID, path.Join(directory, "global/pg_control"), &control)
	})
	return control.content.Bytes(), err
}

// controlFile takes the content of pg_control, which a tenant could make as large as it likes.
type controlFile struct{ content bytes.Buffer }

func (c *controlFile) Write(p []byte) (int, error) {
	if c.content.Len() > pgwal.PageSize {
		return 0, errors.New("pg_control is too large")
	}
	return c.content.Write(p)
}

// baseDue reports whether a working log needs a base backup before the next scheduled backup. Each backup pauses the
// database, so a log that keeps breaking gets them less and less often.
func (s *Service) baseDue(v fsm.BackedUpVolume, from *source, row fsm.VolumeStore) bool {
	f := s.follower(logKeyOf(v, row.To))
	if f == nil || from == nil {
		return false
	}
	if !from.active || row.Undecided() || v.RolledBack() {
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
func (s *Service) countBase(v fsm.BackedUpVolume, row fsm.VolumeStore) {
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
		if m.Log == nil || m.Log.Archive != archive {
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
		if m.Log != nil && !slices.Contains(names, m.Log.Archive) {
			names = append(names, m.Log.Archive)
		}
	}
	return names
}

func (r *run) logBases() fsm.LogBases {
	present := where(r.backups, func(m *manifest) bool {
		return m.hasPresentData(r.volume) && !m.Damaged
	})
	names := archivesOf(present)
	if len(names) == 0 {
		return fsm.LogBases{}
	}
	return fsm.LogBases{Archive: names[0], Since: oldestBase(present, names[0], r.now()).Log.Complete,
		Latest: present[0].Log != nil}
}

func (r *run) currentArchive() string {
	if f := r.follower(); f != nil {
		return f.archive()
	}
	return r.status.Log.Archive
}

// checkLog looks for holes in an archive, and reads a part of it. Damage ends the archive.
func (r *run) checkLog(ctx context.Context, name string, part, parts int) error {
	base := oldestBase(r.backups, name, r.now())
	if base == nil {
		return nil
	}
	x, err := r.store.archive(name).List(ctx)
	if err == nil {
		err = x.Check(ctx, base.Log.Start, part, parts)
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
	for _, f := range files { // An archive may have ended before it got a base.
		archive := path.Base(path.Dir(f.Name))
		name := path.Join(path.Dir(repo.name), archive)
		if strings.HasPrefix(name, prefix) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		x, err := r.store.archive(name).List(ctx)
		if err != nil {
			return err
		}
		base := oldestBase(r.backups, name, r.now())
		switch {
		case base != nil:
			err = x.Trim(ctx, base.Log.Start)
		case name != r.currentArchive():
			err = x.Delete(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
