package fsm

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
)

// VolumeLog is the health of a continuous backup in one store. It doesn't change while the log is current, because the
// store knows the position. See api.LogBackupStatus for the fields without a comment.
type VolumeLog struct {
	On   bool `json:",omitempty"` // the volume's job asks for continuous backups
	Slot bool `json:",omitempty"` // the database may have a replication slot of ours
	// Archive names the unbroken piece of history that new writes belong to. It is empty before the start and in a gap.
	Archive string `json:",omitempty"`
	System  uint64 `json:",omitempty"` // the system identifier of the PostgreSQL that last answered

	Until, Gap time.Time `json:",omitzero"`
	// RolledBack is when the database was last found to lack a part of the stored log.
	RolledBack time.Time `json:",omitzero"`
	Starting   bool      `json:",omitempty"`
	Error      string    `json:",omitempty"`
}

// LogBases sums up the backups from which a log can be replayed.
type LogBases struct {
	Archive string    // of the newest one
	Since   time.Time // when the oldest one of that archive was complete
	Latest  bool      `json:",omitempty"` // the volume's latest backup is one of them
}

// StartedOver reports whether the volume now holds a different database than its latest backup does.
func (s VolumeStore) StartedOver() bool {
	return s.System != 0 && s.Log.System != 0 && s.System != s.Log.System
}

// Undecided reports whether the volume gets no backups until somebody decides which data is the right one.
func (s VolumeStore) Undecided() bool { return s.StartedOver() || s.RolledBack() }

// RolledBack reports whether the store has later data than the volume.
func (s VolumeStore) RolledBack() bool { return !s.newerData().IsZero() }

// RolledBack reports whether VolumeStore.RolledBack is true for any store. If no job asks for backups anymore, none
// expire, and there is nothing to decide.
func (v BackedUpVolume) RolledBack() bool {
	return v.Writer.Job != "" && slices.ContainsFunc(v.Stores, VolumeStore.RolledBack)
}

// newerData returns api.VolumeBackupStatus.Newer. The next backup is the only record that somebody has accepted it.
func (s VolumeStore) newerData() time.Time {
	if s.Log.RolledBack.After(s.LastGood) {
		return api.Latest(api.Latest(s.Newer, s.LastGood), s.Log.Gap)
	}
	return s.Newer
}

// StartedOver reports whether VolumeStore.StartedOver is true for any store.
func (v BackedUpVolume) StartedOver() bool {
	return slices.ContainsFunc(v.Stores, VolumeStore.StartedOver)
}

func (s VolumeStore) logStatus() *api.LogBackupStatus {
	if !s.Log.On {
		return nil
	}
	status := &api.LogBackupStatus{Until: s.Log.Until, Gap: s.Log.Gap, Starting: s.Log.Starting, Error: s.Log.Error}
	if s.Bases.Archive == s.Log.Archive {
		status.Since = s.Bases.Since
	}
	return status
}

// RecordVolumeLog stores the health of a continuous backup. It fails if the volume has been released or
// restored in the meantime.
type RecordVolumeLog struct {
	Volume           VolumeRef
	Lineage, Restore string
	To               string
	Log              VolumeLog
}

func (c *RecordVolumeLog) apply(s *state, _ string) Result {
	v, _ := s.BackedUpVolume(c.Volume)
	_, ok := v.Store(c.To)
	sameData := v.Lineage == c.Lineage && v.Restore == c.Restore
	if !ok || !sameData {
		return refused(s.index, api.Errorf(api.CodeConflict, "volume %s was released or restored", c.Volume.Name))
	}
	l := c.Log
	l.Error = brief.Text(l.Error, maxBackupError)
	s.changeStores(v, func(store *VolumeStore) {
		if store.To == c.To {
			store.Log = l
		}
	})
	return s.done()
}
