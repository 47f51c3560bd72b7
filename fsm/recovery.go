package fsm

import (
	"slices"
	"time"

	"cube/api"
)

// Recovery is a user's recovery of a lost node whose restores are under way. The leader carries out the rest.
type Recovery struct {
	NodeID  string
	By      string
	Since   time.Time // a restore that has begun since, and has failed, is not repeated
	Steps   []api.AcceptedStep
	Consent api.Consent
}

// SetRecovery replaces the recovery of a node. With Ended, it deletes it.
type SetRecovery struct {
	Recovery
	Ended bool `json:",omitempty"`
}

func (c *SetRecovery) apply(s *state, _ string) Result {
	s.recoveries = slices.DeleteFunc(slices.Clone(s.recoveries), func(r Recovery) bool { return r.NodeID == c.NodeID })
	if !c.Ended {
		s.recoveries = append(s.recoveries, c.Recovery)
	}
	s.touch(WatchKey{Table: TableVolumes})
	return s.done()
}

// Recoveries returns the recoveries, oldest first. The caller must not modify the result.
func (t *tables) Recoveries() []Recovery { return t.recoveries }

func (t *tables) persistRecoveries(k *snapshotWriter) {
	for _, r := range t.recoveries {
		k.json(r)
		if !k.row() {
			return
		}
	}
}

func (s *state) restoreRecovery(r *reader) {
	var row Recovery
	r.json(&row)
	s.recoveries = append(s.recoveries, row)
}
