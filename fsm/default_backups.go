package fsm

import (
	"slices"

	"cube/api"
	"cube/api/brief"
	"cube/fsm/backupstate"
)

// A volume without a backup block gets backups too. The leader derives that from the jobs and the settings, so no job
// has to be submitted again, neither after an upgrade nor when the first store is added.

// BacksUpByDefault is api.Job.BacksUpByDefault in a cluster that can make such backups.
func (t *tables) BacksUpByDefault(j *api.Job, volume string) bool {
	return t.fsmVersion >= 2 && len(t.Settings().Backups) > 0 && j.BacksUpByDefault(volume)
}

// DatabaseFinding is what the leader has found out about the database in such a volume.
type DatabaseFinding struct {
	Kind   DatabaseKind
	Reason string `json:",omitempty"` // only for DatabaseOrdinary
}

// DatabaseKind says which backups a database gets. It is empty until the leader knows.
type DatabaseKind string

// The kinds.
const (
	DatabaseContinuous DatabaseKind = "continuous"
	DatabaseOrdinary   DatabaseKind = "ordinary" // a PostgreSQL that can't have continuous ones
	DatabaseOther      DatabaseKind = "other"    // no PostgreSQL
)

// RecordDatabase stores a finding. It does nothing if the volume has other data by now.
type RecordDatabase struct {
	Volume  VolumeRef
	Lineage string
	Finding DatabaseFinding
}

func (c *RecordDatabase) apply(s *state, _ string) Result {
	if v, ok := s.BackedUpVolume(c.Volume); ok && v.Lineage == c.Lineage {
		v.Database = DatabaseFinding{c.Finding.Kind, brief.Text(c.Finding.Reason, maxBackupError)}
		s.putBackedUp(v)
	}
	return s.done()
}

// LogWorks reports whether a store gets the log of the volume's database.
func (v BackedUpVolume) LogWorks() bool {
	works := func(s backupstate.Store) bool { return s.Log.On && s.Log.Slot && s.Log.Error == "" }
	return slices.ContainsFunc(v.Stores, works)
}

func (v BackedUpVolume) mayBeContinuous() bool {
	return v.Database.Kind == DatabaseContinuous || v.LogWorks()
}

// IsContinuousByDefault reports whether the leader has given a task's volume continuous backups, or whether it keeps
// those that its backup block has begun.
func (t *tables) IsContinuousByDefault(j *api.Job, task string, v BackedUpVolume) bool {
	return v.mayBeContinuous() && t.BacksUpByDefault(j, v.Volume) && j.IsDatabase(task)
}
