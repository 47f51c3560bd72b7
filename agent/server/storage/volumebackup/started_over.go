package volumebackup

import (
	"cmp"
	"context"

	"cube/api"
	"cube/api/wording"
)

// A PostgreSQL that has started over gets no backup until somebody accepts it. So "latest" stays the old database, and
// nothing expires. The first backup of the new one is the only record of that consent.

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
	expected := r.status.System
	for _, other := range r.volume.Stores { // A store may be new, or lack the backup that was restored.
		if r.status.LastID == "" && other.To != r.status.To {
			expected = cmp.Or(expected, other.System)
		}
	}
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
	bases := where(r.backups, func(b *manifest) bool { return b.Log != nil && b.Log.System == m.System })
	if len(bases) == 0 {
		return nil
	}
	control, err := m.readControl(ctx, bases[0].Log.Directory)
	if err == nil && control.System != m.System { // If the file can't be read, keep the backup.
		return errStartedOver(m)
	}
	return nil
}
