package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/backupstate"
)

// RollbackStage says what has been done about a volume whose data went back in time. It is empty until the volume's
// node has confirmed that.
type RollbackStage string

// The stages, in their order.
const (
	// RollbackConfirmed keeps all writers off the volume, because each write would add to a second history. It ends
	// when BackedUpVolume.Undecided no longer shows a rollback.
	RollbackConfirmed RollbackStage = "confirmed"
	// RollbackAccepted lets them run before a backup has recorded the user's choice. A dump and a base need the
	// program, and a store that is down must not keep the app down. It outlasts that backup, because another store
	// may only show the same rollback later. See forgetAcceptance.
	RollbackAccepted RollbackStage = "accepted"
)

// AdvanceRollback sets the RollbackStage of a volume. It does nothing if the rollback has ended, or is past that stage.
type AdvanceRollback struct {
	Volume VolumeRef
	Copy   string // the home that has the old data
	Stage  RollbackStage
}

func (c *AdvanceRollback) apply(s *state, _ string) Result {
	v, _ := s.BackedUpVolume(c.Volume)
	if v.Copy != c.Copy || !v.Undecided().RolledBack() || v.Rollback == RollbackAccepted {
		return s.done()
	}
	v.Rollback = c.Stage
	s.putBackedUp(v)
	if c.Stage == RollbackConfirmed {
		s.stopInstances(v.NodeID, reason.VolumeOutdated.New(v.Volume),
			func(t *api.Task) bool { return t.Writes(v.Volume) })
	}
	return s.done()
}

// isOutdated reports whether a node's directory belongs in api.Node.OutdatedVolumes.
func (t *tables) isOutdated(node, volume string) bool {
	v, _ := t.BackedUpVolumeAt(node, volume)
	return v.Rollback == RollbackConfirmed
}

// forgetAcceptance runs when the data may have gone back again: at the start of its agent, and after a restore of the
// cluster. It returns the new row.
func (s *state) forgetAcceptance(v BackedUpVolume) BackedUpVolume {
	if v.Rollback == RollbackAccepted && !v.Undecided().RolledBack() {
		v.Rollback = ""
		s.putBackedUp(v)
	}
	return v
}

// noteRollbacks compares the volumes of an agent that has just started with their latest backups.
func (s *state) noteRollbacks(n, old *api.Node) {
	if old == nil || old.Incarnation == n.Incarnation { // An agent's later reports may lag behind a backup.
		return
	}
	for _, found := range n.Volumes {
		v, _ := s.BackedUpVolumeAt(n.ID, found.Name)
		v = s.forgetAcceptance(v)
		isAhead := func(store backupstate.Store) bool { return store.IsAheadOf(found.CopyRecord) }
		if slices.ContainsFunc(v.Stores, isAhead) {
			s.putBackedUp(v.step(backupstate.AgentStarted{OnNode: found.CopyRecord}))
		}
	}
}
