package volumebackup

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/backoff"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

// This file has what is special about the backups of a volume without a backup block.

const (
	// findPatience is how long the first backup waits for a database that is healthy, but doesn't answer.
	findPatience = 2 * time.Minute
	// A PostgreSQL with ordinary backups is asked again, because users change settings. Each time runs a shell in it.
	firstFindRetry, lastFindRetry = 5 * time.Second, 6 * time.Hour
)

func unaskedPolicy() api.VolumeBackupPolicy {
	return api.VolumeBackupPolicy{Every: api.DefaultVolumeBackupEvery, Keep: api.DefaultVolumeBackupKeep,
		MaxPause: api.UnaskedMaxPause}
}

// hasHadData leaves out the volumes that no program has ever written to, and the machine's own sockets and devices.
func (v *source) hasHadData(s *fsm.Snapshot) bool {
	if _, known := s.BackedUpVolume(v.Ref); known {
		return true
	}
	n := s.Node(v.NodeID)
	return n != nil && n.Volume(v.Volume) != nil && !n.Volume(v.Volume).System && !v.empty(s)
}

// mayBePostgres reports whether to ask the instance. A base would miss what other tasks write to the volume.
func (v *source) mayBePostgres() bool {
	if !v.unasked || v.job.Type.Completes() || !v.job.IsDatabase(v.task.Name) {
		return false
	}
	for t, r := range v.job.ForSlot(v.slot).WrittenVolumes() {
		if r.Source == v.Volume && t.Name != v.task.Name {
			return false
		}
	}
	return true
}

// awaitsFinding reports whether it is still unknown which kind of backups the volume gets.
func (v *source) awaitsFinding(s *fsm.Snapshot) bool {
	row, _ := s.BackedUpVolume(v.Ref)
	return v.mayBePostgres() && row.Database.Kind == ""
}

// asFirstBackup lets such volumes have their first backups one at a time, because an upgrade or a new store makes them
// all due at once. That also leaves a transfer for the other backups.
func (s *Service) asFirstBackup(ctx context.Context, from *source, row backupstate.Store, work func() error) error {
	if from == nil || !from.unasked || !row.LastGood.IsZero() {
		return work()
	}
	return withPoolUnit(ctx, &s.firstBackups, "", share.Each(1), work)
}

// inquiry is the leader's asking of one instance.
type inquiry struct {
	began, next time.Time
	attempts    int
	busy        sync.Mutex // guards the fields above
}

// findDatabases asks the databases without a backup block whether they can have continuous backups.
func (s *Service) findDatabases(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	type key struct {
		volume   fsm.VolumeRef
		instance api.ID
	}
	inquiries, watcher := map[key]*inquiry{}, s.replica.LoopState("volume-backup")
	for signal.Pause(ctx, passInterval) {
		changed := watcher.Watch(fsm.TableVolumes)
		state, earlier := s.replica.Snapshot(), inquiries
		inquiries = map[key]*inquiry{}
		if len(state.BackedUpVolumes()) == 0 {
			signal.Wait(ctx, changed, time.Time{})
			continue
		}
		for _, from := range findSources(state) {
			v, ok := state.BackedUpVolume(from.Ref)
			if !ok || state.Held() || !from.mayBePostgres() || from.row.Health != api.HealthHealthy {
				continue
			}
			k := key{from.Ref, from.row.ID}
			q := earlier[k]
			if q == nil {
				q = &inquiry{began: time.Now()}
			}
			inquiries[k] = q
			if q.busy.TryLock() {
				running.Go(func() {
					defer q.busy.Unlock()
					s.inquire(ctx, q, v, from)
				})
			}
		}
	}
	return nil
}

// inquire asks the instance if that is due, and records what has changed.
func (s *Service) inquire(ctx context.Context, q *inquiry, v fsm.BackedUpVolume, from *source) {
	if !q.isDue(v) {
		return
	}
	q.next = time.Now().Add(backoff.Delay(firstFindRetry, lastFindRetry, q.attempts))
	q.attempts++
	asking, cancel := context.WithTimeout(ctx, logPatience)
	defer cancel()
	var err error
	if !v.LogWorks() {
		err = walarchive.CheckUnasked(asking, s.instance(from.row), locator(s.replica.Snapshot(), from))
	}
	refusal, refused := errors.AsType[walarchive.RefusedError](err)
	found := v.Database
	switch {
	case ctx.Err() != nil:
		return
	case err == nil:
		found = fsm.DatabaseFinding{Kind: fsm.DatabaseContinuous}
	case refusal == walarchive.ErrNotPostgreSQL:
		found = fsm.DatabaseFinding{Kind: fsm.DatabaseOther}
	case refused:
		found = fsm.DatabaseFinding{Kind: fsm.DatabaseOrdinary, Reason: refusal.Cause}
	case found.Kind == "" && time.Since(q.began) > findPatience:
		found = fsm.DatabaseFinding{Kind: fsm.DatabaseOrdinary, Reason: "PostgreSQL does not answer"}
	}
	if found != v.Database { // If this fails, the next attempt records it.
		_, _ = s.replica.Apply(&fsm.RecordDatabase{Volume: v.Ref, Lineage: v.Lineage, Finding: found},
			replica.LoopOrigin("volume-backup"))
	}
}

func (q *inquiry) isDue(v fsm.BackedUpVolume) bool {
	if time.Now().Before(q.next) {
		return false
	}
	switch v.Database.Kind {
	case fsm.DatabaseContinuous: // The follower notices if the database begins to refuse.
		return slices.ContainsFunc(v.Stores, func(s backupstate.Store) bool { return s.Log.Error != "" })
	case fsm.DatabaseOther: // Only a new instance can be another program.
		return q.attempts == 0
	}
	return true
}
