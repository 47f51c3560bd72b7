package backupstate

import (
	"cmp"
	"time"
)

// Event is something that happens to a volume's backups in a store. There are more in log.go and undecided.go.
type Event interface{ apply(*Store) }

// Step returns what becomes of the row.
func Step(s Store, e Event) Store {
	e.apply(&s)
	return s
}

// The state machine applies the following events.

// Scheduled sets the time between backups. 0 turns them off.
type Scheduled struct {
	Every time.Duration
	At    time.Time
}

func (e Scheduled) apply(s *Store) {
	if s.Every == 0 || e.Every < s.Every { // A shorter interval must not make a backup overdue at once.
		s.Since = e.At
	}
	s.Stopped = time.Time{}
	s.Every = e.Every
	s.forgetFailuresIfOff()
}

// forgetFailuresIfOff drops the failures that no later attempt would clear.
func (s *Store) forgetFailuresIfOff() {
	if s.Every == 0 {
		s.forgetFailures()
	}
}

func (s *Store) forgetFailures() {
	s.Failures = 0
	s.Error = ""
}

// WriterStopped asks for one more backup, unless the backups are off.
type WriterStopped struct{ At time.Time }

func (e WriterStopped) apply(s *Store) {
	switch {
	case s.Every == 0:
		Scheduled{At: e.At}.apply(s)
	case s.Stopped.IsZero():
		s.Stopped = e.At
	}
}

// Recorded commits the leader's work.
type Recorded struct {
	Results Results
	// LastFor is the Store.Stopped whose last backup the work has made, if any. That turns the backups off, unless the
	// writer has run again since.
	LastFor time.Time
	At      time.Time
}

func (e Recorded) apply(s *Store) {
	s.Results = e.Results
	s.forgetFailuresIfOff()
	if !e.LastFor.IsZero() && e.LastFor.Equal(s.Stopped) {
		Scheduled{At: e.At}.apply(s)
	}
}

// Reconfigured means that the store has new settings, which ends the delay after a failure. The error stays until a
// backup succeeds.
type Reconfigured struct{}

func (Reconfigured) apply(s *Store) { s.FailedAt = time.Time{} }

// VolumeRestored keeps the schedule, but drops the results of the volume's previous data.
type VolumeRestored struct {
	From Latest // zero unless the data comes from a backup
	At   time.Time
}

func (e VolumeRestored) apply(s *Store) {
	old := *s
	*s = Store{To: old.To, Every: old.Every, Since: e.At,
		Log: Log{On: old.Log.On, Starting: old.Log.On, Slot: old.Log.Slot}}
	if !old.LastGood.IsZero() && old.Damage == "" { // The leader asks the store in a moment.
		s.Latest = e.From
	}
}

// ClusterRestored marks the results as outdated, and makes the next backup start a new repository. The backups from
// before the restore are then never deleted, and a test restore never writes to the original cluster's repositories.
type ClusterRestored struct{ At time.Time }

func (e ClusterRestored) apply(s *Store) {
	s.Since = e.At
	s.Synced = false
	if s.Log.On && s.Log.Until.IsZero() {
		s.Log.Until = s.LastGood
	}
	s.Repository = ""
	s.forgetFailures()
}

// ClockRewound corrects the times that a wrong clock has written.
type ClockRewound struct{ Correct func(...*time.Time) bool }

func (e ClockRewound) apply(s *Store) {
	e.Correct(&s.Since, &s.LastGood, &s.FailedAt, &s.ReadBack, &s.Stopped, &s.Log.Until, &s.Log.Gap, &s.Log.RolledBack,
		&s.Newer, &s.Bases.Since, &s.Watch.Unchanged)
}

// The leader applies the following events. They only change the Results.

// Listed corrects the row by the manifests in the store.
type Listed struct {
	Latest Latest
	Damage string // what the manifests show to be wrong, if anything
	At     time.Time
}

func (e Listed) apply(s *Store) {
	switch {
	case e.Damage != "":
		DamageFound{Finding: e.Damage, At: e.At}.apply(s)
	case !s.Synced:
		s.Damage = ""
	}
	s.Synced = true
	s.CheckError = ""
	s.setLatest(e.Latest, e.At)
}

func (s *Store) setLatest(l Latest, now time.Time) {
	if l.LastID != s.LastID {
		s.Watch = Watch{}
	}
	switch {
	case l.LastID == s.LastID: // Its time may have been corrected before.
		l.LastGood = s.LastGood
		l.Size = s.Size
		l.Dump = s.Dump
	case l.LastGood.After(now): // A wrong clock must not put off the next backup.
		l.LastGood = now
	}
	s.Latest = l
}

// TakenOver means that a job of another namespace now uses a configured volume, so no result applies anymore.
type TakenOver struct{}

func (TakenOver) apply(s *Store) { s.Results = Results{} }

// RepositoryStarted names the repository for the next backups.
type RepositoryStarted struct{ Name string }

func (e RepositoryStarted) apply(s *Store) { s.Repository = e.Name }

// Succeeded is a new backup.
type Succeeded struct {
	Latest Latest
	At     time.Time
	Pace   time.Duration // see Watch
}

func (e Succeeded) apply(s *Store) {
	s.setLatest(e.Latest, e.At)
	s.Watch = Watch{Pace: e.Pace}
	s.forgetFailures()
	s.Newer = time.Time{}
	s.Damage = ""
}

// FoundUnchanged means that the latest backup had all of the volume at some time after At.
type FoundUnchanged struct {
	At     time.Time
	Moment string // if set, the volume was unchanged from before that pause until after it
}

func (e FoundUnchanged) apply(s *Store) {
	s.Watch.Unchanged = e.At
	s.Watch.Moment = cmp.Or(e.Moment, s.Watch.Moment)
}

// quietFailures is how often the first backup may fail before the user is told. A new database may refuse connections
// while it looks healthy. It also applies to backups that follow the changes, because a deployment interrupts those.
const quietFailures = 3

// Failed is an attempt that has made no backup.
type Failed struct {
	Error string
	At    time.Time
	// Blocked means that the attempt couldn't begin. It has paused nothing, so the delay doesn't grow.
	Blocked bool
	// Excusable means that nobody waits for the attempt, so it is one of the quietFailures if it is early.
	Excusable bool
}

func (e Failed) apply(s *Store) {
	early := s.failsQuietly() && s.Failures < quietFailures
	if s.isReported() || !early || !e.Excusable {
		s.Error = e.Error
	}
	s.FailedAt = e.At
	if e.Blocked {
		s.Failures = max(s.Failures, quietFailures)
	} else {
		s.Failures++
	}
}

// GaveWay takes back the failure of an attempt that has ended for the sake of a base backup.
type GaveWay struct{ Before Attempts }

func (e GaveWay) apply(s *Store) {
	s.Failures = e.Before.Failures
	s.Error = e.Before.Error
}

// Pruned means that old backups were deleted, and these bases are left.
type Pruned struct{ Bases Bases }

func (e Pruned) apply(s *Store) { s.Bases = e.Bases }

// PruneFailed is reported, but it is no reason for an early retry, which would only add more data.
type PruneFailed struct{ Error string }

func (e PruneFailed) apply(s *Store) { s.Error = e.Error }

// PartRead means that one more part of the repository with the latest backup is intact.
type PartRead struct{ At time.Time }

func (e PartRead) apply(s *Store) {
	s.PartsRead++
	s.ReadBack = e.At
}

// Verified means that all of that repository is intact. So the operator has repaired any earlier damage.
type Verified struct{ At time.Time }

func (e Verified) apply(s *Store) {
	s.ReadBack = e.At
	s.Damage = ""
}

// CheckFailed means that the store couldn't be read, which proves no damage.
type CheckFailed struct{ Error string }

func (e CheckFailed) apply(s *Store) { s.CheckError = e.Error }

// DamageFound ends the current repository, because a new backup there might refer to the damaged data.
type DamageFound struct {
	Finding string
	At      time.Time
}

func (e DamageFound) apply(s *Store) {
	if s.Damage != "" { // The repository has already ended, and the next may have begun.
		return
	}
	s.Damage = e.Finding
	s.FailedAt = e.At
	s.Repository = ""
}
