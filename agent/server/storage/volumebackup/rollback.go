package volumebackup

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// A disk can go back in time, as when a provider restores its snapshot. Its programs start at once, because a reboot
// must not wait for anybody. The leader finds out afterward, from the store: the servers may be from the snapshot too.
// As after PostgreSQL has started over, the volume then gets no backup until somebody decides. So "latest" stays the
// newer data, and nothing expires.

// currentCopy returns what a node reports of a volume's home, or the zero value if that is missing.
func currentCopy(state *fsm.Snapshot, v fsm.BackedUpVolume) api.NodeVolume {
	n := state.Node(v.NodeID)
	if n == nil || n.Restored {
		return api.NodeVolume{}
	}
	if found := n.Volume(v.Volume); found != nil && found.State == api.CopyCurrent {
		return *found
	}
	return api.NodeVolume{}
}

// newerBackup returns the time of a backup that has later data than the volume, or zero. That is a backup of this very
// copy which its node hasn't counted, or one of a copy that has replaced it.
func (r *run) newerBackup() time.Time {
	if r.onNode.ID == "" {
		return time.Time{}
	}
	i := slices.IndexFunc(r.backups, func(m *manifest) bool { return !m.Foreign && m.Copy.Continues(r.onNode.ID) })
	if i < 0 {
		return time.Time{}
	}
	m := r.backups[i]
	if m.Copy.ID == r.onNode.ID && m.Copy.Backups <= r.onNode.Backups {
		return time.Time{}
	}
	return m.Time
}

// rolledBack reports whether this store or another has later data. A backup to any of them would hide that.
func (r *run) rolledBack() bool {
	return r.status.RolledBack() || slices.ContainsFunc(r.volume.Stores, func(s fsm.VolumeStore) bool {
		return s.To != r.status.To && s.RolledBack()
	})
}

// minCount returns rpc.BackupOrder.MinCount. Once the user has accepted a rollback, the count skips the backups that
// were given up, so that a store which still has one of them as its latest doesn't ask again.
func (r *run) minCount() (count uint64) {
	for _, s := range append(slices.Clone(r.volume.Stores), r.status) {
		if r.acceptsLoss && s.Copy == r.volume.Copy {
			count = max(count, s.Count)
		}
	}
	return count
}

func errRolledBack(state *fsm.Snapshot, v fsm.BackedUpVolume) error {
	d := state.VolumeData(v.NodeID, v.Volume)
	return failure("the volume has older data than its backups, and gets no new ones until you decide. %s", wording.RolledBackAdvice(&d))
}

// comparison is what a volume was last compared with a store for. A disk can only go back while its agent is stopped.
type comparison struct {
	incarnation uint64
	copyID      string
	backups     uint64 // only while it seems rolled back, in case the node's report was late
}

func comparisonFor(state *fsm.Snapshot, v fsm.BackedUpVolume, s fsm.VolumeStore) (c comparison) {
	found := currentCopy(state, v)
	if found.ID == "" {
		return c
	}
	c = comparison{incarnation: state.Node(v.NodeID).Incarnation, copyID: found.ID}
	if !s.Newer.IsZero() {
		c.backups = found.Backups + 1
	}
	return c
}
