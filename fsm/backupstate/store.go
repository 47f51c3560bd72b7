// Package backupstate is the life of a volume's backups in one store: their named states, and one pure function that
// changes them.
//
// The row stores facts, and Store.State names what they add up to. Several facts can be true at once, and each ends by
// its own rule. For example, a damaged store may also be out of reach, and is still damaged when it is back.
//
// The state machine and the leader both use Step. The leader steps a copy of the row while it works in the store, and
// then commits the Results or the Log. So its events are not in the Raft log, and their rules are free to change.
package backupstate

import (
	"cmp"
	"time"

	"cube/api"
)

// Store is the schedule and the results of a volume's backups in one store. Only Step changes it.
type Store struct {
	To    string
	Every time.Duration // 0 while no running job asks for backups
	Since time.Time     // when Every began to apply

	// Stopped is when the writer stopped, while its last backup is outstanding. Every applies until that has succeeded.
	Stopped time.Time `json:",omitzero"`
	Log     Log       `json:",omitzero"`
	Results
}

// Results is what the leader has learned from its work on a store.
type Results struct {
	// Synced is set once the results have been compared with the store. A cluster restore clears it.
	Synced     bool   `json:",omitempty"`
	Repository string `json:",omitempty"` // where the next backup goes; empty if it starts a new repository
	Latest
	Newer time.Time `json:",omitzero"` // of a backup that has later data than the volume; see Undecided
	Attempts
	Checks
	Watch Watch `json:",omitzero"`
}

// Watch is what the leader knows about the changes since the latest backup. It is zero unless the backups follow them.
type Watch struct {
	Pace      time.Duration // the time from one look at the volume to the next
	Unchanged time.Time     `json:",omitzero"`  // the latest look that has found the backup complete
	Moment    string        `json:",omitempty"` // the latest pause of other volumes that the backup counts for
}

// Lag returns how long a change may take to reach the store: it waits for the next look, and for the backup to end.
func (w Watch) Lag() time.Duration {
	if w.Pace == 0 {
		return 0
	}
	return (w.Pace + max(15*time.Second, w.Pace/10)).Round(time.Second)
}

// SafeUntil returns the latest time up to which the latest backup has all writes.
func (r Results) SafeUntil() time.Time { return api.Latest(r.LastGood, r.Watch.Unchanged) }

// LatestMoment returns the latest pause that the latest backup counts for.
func (r Results) LatestMoment() string { return cmp.Or(r.Watch.Moment, r.Moment) }

// Latest describes the latest backup of the volume's present data. It is zero if there is none.
type Latest struct {
	LastID   string    `json:",omitempty"`
	LastGood time.Time `json:",omitzero"`
	Size     int64     `json:",omitempty"`
	Dump     bool      `json:",omitempty"`
	Moment   string    `json:",omitempty"` // see rpc.BackupResult
	Bases    Bases     `json:",omitzero"`
	System   uint64    `json:",omitempty"` // of the PostgreSQL in it, if that is known

	// Copy and Count are the ID and the Backups of its api.CopyRecord.
	Copy  string `json:",omitempty"`
	Count uint64 `json:",omitempty"`
}

// Attempts sums up what has gone wrong since the latest backup.
type Attempts struct {
	Failures int       `json:",omitempty"` // in a row
	FailedAt time.Time `json:",omitzero"`  // also set by damage; the next attempt is delayed from here
	Error    string    `json:",omitempty"` // what the user is told about the latest attempt
}

// Checks sums up the reading back of the stored data.
type Checks struct {
	ReadBack   time.Time `json:",omitzero"`
	PartsRead  int       `json:",omitempty"`
	CheckError string    `json:",omitempty"` // why the stored data couldn't be checked
	Damage     string    `json:",omitempty"`
}

// Status returns the row as the API shows it.
func (s Store) Status() api.VolumeBackupStatus {
	undecided := s.Undecided()
	status := api.VolumeBackupStatus{To: s.To, Every: s.Every, Since: s.Since, LastGood: s.LastGood, Size: s.Size,
		Dump: s.Dump, ReadBack: s.ReadBack, Error: cmp.Or(s.Error, s.CheckError), Damage: s.Damage, Stopped: s.Stopped,
		Log: s.logStatus(), StartedOver: undecided.StartedOver, Newer: undecided.Newer,
		Unchanged: s.Watch.Unchanged}
	if s.State().TakesBackups() {
		status.Lag = s.Watch.Lag()
	}
	return status
}
