package fsm

import (
	"cube/api"
	"cube/internal/model"
)

// Snapshot is a point-in-time view of the state. It is immutable and safe for concurrent use. Returned values are
// shared and must be copied before being modified. A snapshot keeps old rows in memory, so do not hold on to it longer
// than necessary.
type Snapshot struct{ tables }

// Index returns the index of the latest log entry in the snapshot.
func (s *Snapshot) Index() uint64 { return s.index }

// ClusterID returns the cluster ID, which is empty until the first log entry is applied.
func (s *Snapshot) ClusterID() string { return s.clusterID }

// Ancestry returns the times at which the cluster was restored. They distinguish it from other clusters with the same
// ID.
func (s *Snapshot) Ancestry() api.Ancestry { return s.ancestry }

// Epoch returns the current epoch, which forms the upper half of every new ID. It increases each time an operator
// restores a snapshot.
func (s *Snapshot) Epoch() uint32 { return s.epoch }

// FSMVersion returns the active FSM version (see LatestVersion).
func (s *Snapshot) FSMVersion() uint16 { return s.fsmVersion }

// Text returns the codec used to format and parse IDs.
func (s *Snapshot) Text() model.IDText { return s.text }

// Now returns the state machine's logical time in Unix nanoseconds: the highest timestamp of any applied command
// since the last RewindClock.
func (s *Snapshot) Now() int64 { return s.now }

// Due returns the next time a port quarantine is due to expire or be deleted, in Unix nanoseconds, or 0 if there are no
// quarantines. The logical clock only advances when an entry is applied, so nothing would expire on an idle cluster.
// The leader therefore commits an empty Reap at the returned time.
func (s *Snapshot) Due() int64 {
	first, _ := s.ports.expiry.Min()
	return first.until
}
