package backupstate

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
)

// Undecided says how a volume's data went back in time, if it has. A provider may restore a snapshot of a disk, or
// PostgreSQL may start over in a directory that was wiped. The programs start at once, because a reboot must not wait
// for anybody. But the volume gets no backup until somebody decides, so "latest" stays the newer data, and nothing
// expires. A restore decides for the backups, and a backup with consent decides for the volume. A rollback also stops
// the writers; see Store.ConfirmsRollback.
//
// Four events can show it: AgentStarted, Compared, LogDiverged and DatabaseAnswered. Each leaves its evidence in the
// row, and only Store.Undecided interprets that.
type Undecided struct {
	Newer       time.Time // the store has data up to this time that the volume lacks; zero if it has none
	StartedOver bool      // the volume has another database than its latest backup
}

// Undecided returns what the store shows about the volume's data.
func (s Store) Undecided() Undecided {
	u := Undecided{Newer: s.Newer, StartedOver: differ(s.System, s.Log.System)}
	if s.Log.RolledBack.After(s.LastGood) { // The next backup is the only record that somebody has accepted it.
		u.Newer = api.Latest(api.Latest(s.Newer, s.LastGood), s.Log.Gap)
	}
	return u
}

// ConfirmsRollback reports whether the row still shows a rollback, given what the node has answered since the row was
// read. Undecided alone is no proof: a node's report of its count may lag behind a backup.
func (s Store) ConfirmsRollback(onNode api.CopyRecord) bool {
	switch {
	case s.Log.RolledBack.After(s.LastGood): // The database itself has answered.
		return true
	case s.Newer.IsZero():
		return false
	case s.Copy != onNode.ID, s.Newer.After(s.LastGood): // The newer backup is of a copy that has replaced this one.
		return true
	}
	return s.IsAheadOf(onNode)
}

// differ reports whether two system identifiers are known, and belong to different databases.
func differ(a, b uint64) bool { return a != 0 && b != 0 && a != b }

// UndecidedIn returns what a volume's stores show together.
func UndecidedIn(stores []Store) (all Undecided) {
	for _, s := range stores {
		u := s.Undecided()
		all.Newer = api.Latest(all.Newer, u.Newer)
		all.StartedOver = all.StartedOver || u.StartedOver
	}
	return all
}

// Any reports whether there is anything to decide.
func (u Undecided) Any() bool { return u.StartedOver || u.RolledBack() }

// RolledBack reports whether a store has later data than the volume.
func (u Undecided) RolledBack() bool { return !u.Newer.IsZero() }

// AgentStarted is an agent's first report of the volume's copy. A disk can only go back while its agent is stopped.
// Compared knows better, but the store may be out of reach while a move or a backup hides the rollback.
type AgentStarted struct{ OnNode api.CopyRecord }

func (e AgentStarted) apply(s *Store) {
	if s.IsAheadOf(e.OnNode) {
		s.Newer = s.LastGood
	}
}

// IsAheadOf reports whether the latest backup is of this copy, but the copy hasn't counted it.
func (l Latest) IsAheadOf(onNode api.CopyRecord) bool {
	return isAhead(api.CopyRecord{ID: l.Copy, Backups: l.Count}, onNode)
}

// isAhead reports whether a backup is of a copy that hasn't counted it, or of one that has replaced the copy.
func isAhead(backedUp, onNode api.CopyRecord) bool {
	if backedUp.ID == onNode.ID {
		return backedUp.Backups > onNode.Backups
	}
	return slices.Contains(backedUp.Replaces, onNode.ID)
}

// Compared compares the volume's copy with the store. It also works if the servers have gone back with the disk.
type Compared struct {
	OnNode api.CopyRecord
	// BackedUp and Time are from the store's latest backup that continues the copy. They are zero if there is none.
	BackedUp api.CopyRecord
	Time     time.Time
}

func (e Compared) apply(s *Store) {
	s.Newer = time.Time{}
	if isAhead(e.BackedUp, e.OnNode) {
		s.Newer = e.Time
	}
}

// LogDiverged means that the database doesn't continue an archive. That only counts if a restore could bring back what
// the database lacks.
type LogDiverged struct {
	Archive string
	At      time.Time
}

func (e LogDiverged) apply(s *Store) {
	if s.Bases.Archive == e.Archive {
		s.Log.RolledBack = e.At
	}
}

// DatabaseAnswered tells which PostgreSQL runs on the volume.
type DatabaseAnswered struct{ System uint64 }

func (e DatabaseAnswered) apply(s *Store) { s.Log.System = e.System }

// ExpectedSystem returns the database that a backup to this store may have without consent, or 0 if any will do. A
// store may be new, or lack the backup that was restored. Then the volume's other stores know.
func (s Store) ExpectedSystem(stores []Store) uint64 {
	expected := s.System
	for _, other := range stores {
		if s.LastID == "" && other.To != s.To {
			expected = cmp.Or(expected, other.System)
		}
	}
	return expected
}

// Accepted means that the user has chosen the volume's data, and one of its stores has a backup of that. A database
// that has started over stays undecided in each store until it has a backup there.
type Accepted struct{}

func (Accepted) apply(s *Store) {
	s.Newer = time.Time{}
	s.Log.RolledBack = time.Time{}
}
