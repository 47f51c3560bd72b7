package volumebackup

import (
	"cmp"
	"context"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/backupstate"
)

// This file finds the evidence that a volume's data went back in time, and refuses the backups that would hide it. See
// backupstate.Undecided.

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

// compare looks for a backup that has later data than the volume.
func (r *run) compare() {
	e := backupstate.Compared{OnNode: r.onNode.CopyRecord}
	i := slices.IndexFunc(r.backups, func(m *manifest) bool { return !m.Foreign && m.Copy.Continues(r.onNode.ID) })
	if r.onNode.ID != "" && i >= 0 {
		e.BackedUp = r.backups[i].Copy
		e.Time = r.backups[i].Time
	}
	r.step(e)
}

// stores returns the volume's rows for all stores, with what this run has learned about its own.
func (r *run) stores() []backupstate.Store {
	others := slices.DeleteFunc(slices.Clone(r.volume.Stores),
		func(s backupstate.Store) bool { return s.To == r.status.To })
	return append(others, r.status)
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

func comparisonFor(state *fsm.Snapshot, v fsm.BackedUpVolume, s backupstate.Store) (c comparison) {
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

const startedOver = "PostgreSQL has started over with a new database, which gets no backups until you decide"

func errStartedOver(m *manifest) error {
	d := api.VolumeData{Volume: m.Volume, Instance: m.Instance, Several: m.Slot > 0}
	return failure("%s. %s", startedOver, wording.StartedOverAdvice(&d))
}

// settleSystem sets the System of a new backup, or refuses it. running is 0 if the database has not answered.
func (r *run) settleSystem(m *manifest, from *source, running uint64) error {
	m.System = running
	if r.acceptsLoss {
		return nil
	}
	expected := r.status.ExpectedSystem(r.volume.Stores)
	current := cmp.Or(running, r.status.Log.System, expected)
	if expected != 0 && current != expected {
		return errStartedOver(m)
	}
	if from.policy.Continuous != "" || !from.active {
		m.System = cmp.Or(running, expected)
	}
	return nil
}

// checkSystem reads the system identifier from the files of a backup that is not a base. settleSystem misses a
// database that has started over and then stopped without ever answering.
func (r *run) checkSystem(ctx context.Context, m *manifest) error {
	bases := where(r.backups, func(b *manifest) bool { return b.isBase() && b.Log.System == m.System })
	if len(bases) == 0 {
		return nil
	}
	control, err := m.readControl(ctx, bases[0].Log.Directory)
	if err == nil && control.System != m.System { // If the file can't be read, keep the backup.
		return errStartedOver(m)
	}
	return nil
}
