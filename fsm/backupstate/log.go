package backupstate

import (
	"time"

	"cube/api"
)

// Log is the health of a continuous backup. It doesn't change while the log is current, because the store knows the
// position. See api.LogBackupStatus for the fields without a comment.
type Log struct {
	On   bool `json:",omitempty"` // the volume's job asks for continuous backups
	Slot bool `json:",omitempty"` // the database may have a replication slot of ours
	// Archive names the unbroken piece of history that new writes belong to. It is empty before the start and in a gap.
	Archive string `json:",omitempty"`
	System  uint64 `json:",omitempty"` // the system identifier of the PostgreSQL that last answered; see Undecided

	Until, Gap time.Time `json:",omitzero"`
	RolledBack time.Time `json:",omitzero"` // when the database last lacked a part of the stored log; see Undecided
	Starting   bool      `json:",omitempty"`
	Error      string    `json:",omitempty"`
}

// Bases sums up the backups from which a log can be replayed.
type Bases struct {
	Archive string    // of the newest one
	Since   time.Time // when the oldest one of that archive was complete
	Latest  bool      `json:",omitempty"` // the volume's latest backup is one of them
}

func (s Store) logStatus() *api.LogBackupStatus {
	if !s.Log.On {
		return nil
	}
	status := &api.LogBackupStatus{Until: s.Log.Until, Gap: s.Log.Gap, Starting: s.Log.Starting, Error: s.Log.Error}
	if s.Bases.Archive == s.Log.Archive {
		status.Since = s.Bases.Since
	}
	return status
}

// LogRecorded commits what the leader knows about the log.
type LogRecorded struct{ Log Log }

func (e LogRecorded) apply(s *Store) { s.Log = e.Log }

// The leader applies the following events to its copy of the Log.

// SlotAccepted means that the database allows a continuous backup, and is about to get its replication slot.
type SlotAccepted struct{}

func (SlotAccepted) apply(s *Store) {
	s.Log.Slot = true
	s.Log.Starting = false
}

// ArchiveStarted begins an unbroken piece of history.
type ArchiveStarted struct{ Name string }

func (e ArchiveStarted) apply(s *Store) { s.Log.Archive = e.Name }

// ArchiveEnded means that an archive can't be continued.
type ArchiveEnded struct {
	Name  string
	Until time.Time // the end of what it can restore
}

func (e ArchiveEnded) apply(s *Store) {
	if e.OpensGap(*s) {
		s.Log.Gap = e.Until
	}
	if s.Log.Archive == e.Name {
		s.Log.Archive = ""
	}
}

// OpensGap is false for an archive that is not the current one, and while the previous gap is still open.
func (e ArchiveEnded) OpensGap(s Store) bool {
	if e.Name == "" || s.Log.Archive != e.Name {
		return false
	}
	return s.Log.Gap.IsZero() || s.Bases.Archive == e.Name
}
