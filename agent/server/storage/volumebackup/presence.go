package volumebackup

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"sync"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/fsm/backupstate"
	"cube/internal/lib/signal"
)

// This file notices backups that have vanished from their store, also while no new one is due.

// The time between two requests for a volume's latest backup. A continuous one promises more, and gets them more often.
const (
	presenceInterval    = 3 * time.Minute
	logPresenceInterval = time.Minute
)

// noteLatest remembers the latest backup of a run, which says what files to ask for.
func (s *Service) noteLatest(r *run) {
	if m := r.latestBackup(); m.ID != "" {
		s.latest.Store(logKeyOf(r.volume, r.store.to), m)
	}
}

// watchPresence asks the stores for one file of each volume's latest backup at a time.
func (s *Service) watchPresence(ctx context.Context) error {
	var running sync.WaitGroup
	var busy sync.Map // by logKey; a store that hangs must not hold up the others
	defer s.latest.Clear()
	defer running.Wait()
	for tick := 0; signal.Pause(ctx, logPresenceInterval); tick++ {
		rows := map[logKey]backupstate.Store{}
		for _, v := range s.replica.Snapshot().BackedUpVolumes() {
			for _, row := range v.Stores {
				rows[logKeyOf(v, row.To)] = row
			}
		}
		for key, latest := range s.latest.Range {
			m := latest.(*manifest)
			row, exists := rows[key.(logKey)]
			if !exists {
				s.latest.Delete(key)
			}
			turn, due := presenceTurn(row, tick)
			if !due || row.LastID != m.ID {
				continue
			}
			if _, isBusy := busy.LoadOrStore(key, true); !isBusy {
				running.Go(func() {
					defer busy.Delete(key)
					s.checkPresence(ctx, *m, row, turn)
				})
			}
		}
	}
	return nil
}

// presenceTurn counts the requests that a row is due for. None is due while the row has a problem with its store.
func presenceTurn(row backupstate.Store, tick int) (turn int, due bool) {
	ticks := int(presenceInterval / logPresenceInterval)
	if row.Log.On {
		ticks = 1
	}
	return tick / ticks, tick%ticks == 0 && row.Damage == "" && row.CheckError == ""
}

// checkPresence leaves the verdict to the usual checks. Retention may have deleted the file for a newer backup.
func (s *Service) checkPresence(ctx context.Context, m manifest, row backupstate.Store, turn int) {
	ctx, to, end, err := s.beginIn(ctx, row.To)
	if err != nil {
		return
	}
	defer end()
	m.repository.store = to // Its settings may have changed.
	err = m.askForPart(ctx, row, turn)
	if err == nil {
		return
	}
	missing := errors.Is(err, fs.ErrNotExist) || isDamage(err) || walarchive.EndsArchive(err)
	if !missing && row.Log.On { // The follower reports a store that fails, and says that writes are at risk.
		return
	}
	_ = s.withRunOf(ctx, &m, func(r *run) error { // It records what it finds.
		if !missing || r.latestBackup().ID != m.ID {
			return nil
		}
		// readBack stops at the first damage, but a new base must not rely on a broken log.
		_ = r.readLogPart(ctx, r.currentArchive(), 1, readBackParts)
		if err := r.readBack(ctx); !isDamage(err) {
			return err
		}
		return r.sync(ctx, m.namespace()) // A damaged base no longer counts, so the next one is due.
	})
}

// askForPart asks for another part of a backup on each turn. They are in different folders, and the repository's config
// is the first file that a lifecycle rule deletes.
func (m *manifest) askForPart(ctx context.Context, row backupstate.Store, turn int) error {
	ctx, cancel := untilStalled(ctx, listTimeout)
	defer cancel()
	repo := m.repository
	files := []string{m.file(), path.Join(repo.folder(), "config")}
	parts := len(files)
	if m.isBase() && m.Log.Archive == row.Log.Archive {
		parts++
	}
	if turn%parts < len(files) {
		_, err := repo.Size(ctx, files[turn%parts])
		return err
	}
	log, err := repo.archive(m.Log.Archive).List(ctx)
	if err != nil {
		return err
	}
	_, _, err = log.Reach(m.Log.End.Page())
	return err
}
