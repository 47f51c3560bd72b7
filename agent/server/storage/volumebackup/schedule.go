package volumebackup

import (
	"context"
	"sync"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
)

const (
	passInterval = 2 * time.Second
	// firstRetry doubles with each failure, up to the backup's interval. Each attempt may pause a database.
	firstRetry = time.Minute
	// quietRetry is added to the delay with each failure in backupstate.StateRetrying.
	quietRetry = 15 * time.Second
	// patience is how long a backup that is due waits for a node or an instance that is restarting.
	patience = 5 * time.Minute
	// damageDelay limits how often a store that keeps losing data gets another full copy.
	damageDelay = time.Hour
	// One of readBackParts of the stored data is read every readBackInterval.
	readBackInterval = 24 * time.Hour
	readBackParts    = 30
)

// nextBackup returns when a backup should start if the volume is ready.
func nextBackup(from *source, s backupstate.Store) time.Time {
	switch s.State() {
	case backupstate.StateFinal:
		return s.Stopped
	case backupstate.StateRetrying:
		return s.FailedAt.Add(quietRetry * time.Duration(s.Failures))
	case backupstate.StateFailing:
		return s.FailedAt.Add(backoff.Delay(firstRetry, s.Every, s.Retries()))
	case backupstate.StateDamaged:
		return s.FailedAt.Add(min(s.Every, damageDelay))
	}
	if s.Watch.Pace > 0 && from.follows {
		return api.Latest(api.Earliest(s.SafeUntil().Add(s.Every), s.LastGood.Add(maxWithoutBackup)), s.Since)
	}
	return api.Latest(s.LastGood.Add(s.Every), s.Since)
}

// backupDeadline returns when a backup starts even if the volume isn't ready. The attempt will then probably fail, but
// its error tells the user why there is no backup.
func backupDeadline(from *source, s backupstate.Store) time.Time {
	due := nextBackup(from, s)
	switch s.State() {
	case backupstate.StateFinal:
		return due.Add(patience)
	case backupstate.StateFirst:
		return due.Add(s.Every)
	case backupstate.StateCurrent:
		return due.Add(min(s.Every, patience))
	}
	return due
}

func backupDue(state *fsm.Snapshot, v *source, s backupstate.Store, now time.Time) bool {
	if v == nil {
		return false
	}
	row, _ := state.BackedUpVolume(v.Ref)
	switch {
	case !row.TakesBackups(s):
		return false
	case now.Before(nextBackup(v, s)):
		return now.Sub(s.LastGood) > firstRetry && v.ready(state) && v.lacksCommonMoment(state, s)
	}
	overdue := !now.Before(backupDeadline(v, s))
	if !s.Stopped.IsZero() {
		return v.stopped(state) && (overdue || v.check(state) == nil)
	}
	replaying := s.Log.Starting && s.Log.Error == "" // PostgreSQL opens its port long before it allows a base.
	return overdue || (v.ready(state) && !replaying)
}

func readBackDue(s backupstate.Store, now time.Time) bool {
	last := s.ReadBack
	if last.IsZero() {
		last = s.Since
	}
	return s.LastID != "" && s.Damage == "" && now.Sub(last) >= readBackInterval
}

// scheduleLoop keeps the rows of the volumes in line with the jobs, and starts the work that is due.
type scheduleLoop struct {
	loop.State
	stores func() []string
	// work does what is due for a volume in a store. The source is nil if no job asks for backups anymore.
	work       func(ctx context.Context, v fsm.BackedUpVolume, from *source, to string) error
	look       func(ctx context.Context, v fsm.BackedUpVolume, from *source, to string) error // for changes
	followLogs func(context.Context, *sync.WaitGroup, fsm.BackedUpVolume, *source)
	baseDue    func(fsm.BackedUpVolume, *source, backupstate.Store) bool

	running  sync.WaitGroup
	busy     sync.Map // by workKey
	compared sync.Map // comparison by workKey
}

type workKey struct {
	volume  fsm.VolumeRef
	restore string // Restored data must not wait for the retry of a backup that the restore has spoiled.
	to      string
}

// Run blocks until ctx is done and all work has ended.
func (l *scheduleLoop) Run(ctx context.Context) error {
	defer l.running.Wait()
	return loop.Run(ctx, l.Now, func(time.Time) (loop.Wakeup, error) {
		next := loop.Wakeup{Changes: [4]<-chan struct{}{l.Watch(fsm.TableJobs), l.Watch(fsm.TableSettings)},
			Pause: passInterval}
		state := l.Machine.Snapshot()
		if state.Held() { // The stores refuse to write.
			return next, nil
		}
		found := findSources(state)
		for _, c := range scheduleChanges(state, found, l.stores()) {
			_ = l.Apply(c) // The next pass tries again.
		}
		state = l.Machine.Snapshot()
		volumes := state.BackedUpVolumes()
		for _, v := range volumes {
			l.followLogs(ctx, &l.running, v, found[v.VolumeKey])
			for _, s := range v.Stores {
				l.advance(ctx, state, v, found[v.VolumeKey], s)
			}
		}
		if len(volumes) > 0 || asksForBackups(state) {
			next = loop.Wakeup{At: l.Now().Add(passInterval)}
		}
		return next, nil
	})
}

func (l *scheduleLoop) advance(ctx context.Context, state *fsm.Snapshot, v fsm.BackedUpVolume, from *source,
	s backupstate.Store) {
	now := l.Now()
	key, current := workKey{v.Ref, v.Restore, s.To}, comparisonFor(state, v, s)
	compared, _ := l.compared.Load(key)
	needsSync := !s.Synced || s.CheckError != "" || (current.copyID != "" && compared != current)
	due := needsSync || readBackDue(s, now) || backupDue(state, from, s, now) || l.baseDue(v, from, s)
	work := l.work
	if !due {
		if !lookDue(state, from, s, now) {
			return
		}
		work = l.look
	}
	if _, busy := l.busy.LoadOrStore(key, true); busy {
		return
	}
	l.running.Go(func() {
		defer l.busy.Delete(key)
		newSettings := l.Watch(fsm.TableSettings)
		if err := work(ctx, v, from, s.To); err != nil {
			delay := firstRetry + min(l.Now().Sub(now), time.Hour) // A long attempt has cost the store more.
			signal.Wait(ctx, newSettings, time.Now().Add(delay))
			return
		}
		l.compared.Store(key, current)
	})
}

// scheduleChanges returns the commands that make the rows match the jobs and the stores.
func scheduleChanges(state *fsm.Snapshot, found sources, stores []string) (changes []*fsm.ScheduleVolumeBackups) {
	set := func(v fsm.BackedUpVolume, c fsm.ScheduleVolumeBackups) {
		c.Volume = v.Ref
		c.Stores = stores
		// Removing the last store must not hide that the backups have stopped, so the old entries become overdue.
		if len(stores) == 0 {
			for _, s := range v.Stores {
				c.Stores = append(c.Stores, s.To)
			}
		}
		if c.Changes(v) {
			changes = append(changes, &c)
		}
	}
	for _, v := range state.BackedUpVolumes() {
		if found[v.VolumeKey] == nil {
			set(v, fsm.ScheduleVolumeBackups{})
		}
	}
	for _, from := range found {
		v, _ := state.BackedUpVolume(from.Ref)
		if from.active {
			set(v, fsm.ScheduleVolumeBackups{Every: from.policy.Every, Writer: from.writer()})
		} else {
			set(v, fsm.ScheduleVolumeBackups{Last: true, Writer: v.Writer})
		}
	}
	return changes
}
