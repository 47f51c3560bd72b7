package view

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// RestoreWarnings returns what the caller should know before a restore, a recovery or an import. at is the moment that
// its data is from, which an import doesn't have.
func RestoreWarnings(p *api.Permissions, s *fsm.Snapshot, c *fsm.RestoreVolume, r fsm.Relocation,
	at time.Time) []api.Problem {
	found := restoredUnused(s, c)
	if c.Backup.Source != api.FromUpload {
		found = append(found, OlderDataWarnings(s, api.NamespaceOf(c.Backup.Job), c.Volume.Name, at)...)
	}
	for _, along := range r.Along {
		found = append(found, wording.GoesAlong(c.Backup.Job, along.Volume, s.NodeName(r.To)))
	}
	for _, lost := range r.Lost {
		found = append(found, wording.AlsoLost(c.Backup.Job, new(s.VolumeData(lost.Home().NodeID, lost.Name))))
	}
	return slices.DeleteFunc(found, func(w api.Problem) bool { return !p.Sees(w.Name) })
}

// OlderDataWarnings warns about what has changed in the jobs since the moment that a volume's data goes back to.
func OlderDataWarnings(s *fsm.Snapshot, namespace, volume string, at time.Time) (found []api.Problem) {
	slot := s.OwnVolume(volume).Slot
	for j := range s.Jobs() {
		if j.Namespace() != namespace || j.Type.Completes() {
			continue
		}
		for _, t := range j.Tasks {
			if t.ForSlot(slot).Writes(volume) {
				found = append(found, changedPasswords(s, j, t, at)...)
			}
		}
	}
	return append(found, undoneReleases(s, namespace, volume, at)...)
}

// restoredUnused warns if the job now mounts a different volume for the same source. For example, a user deletes the
// volume "data" and runs the job again, which creates "data_db". Restoring "data" then has no effect on the job.
func restoredUnused(s *fsm.Snapshot, c *fsm.RestoreVolume) []api.Problem {
	j, label := s.Job(c.Backup.Job), c.Volume.Label
	if label.Kind == api.VolumeOwn && label.Slot > 0 { // The job only names the volumes of its first instance.
		return nil
	}
	if j == nil || j.Uses(c.Volume.Name) {
		return nil
	}
	for _, r := range j.WrittenVolumes() {
		if r.Kind == api.VolumeOwn && r.AsDeclared() == label.Source {
			return []api.Problem{wording.RestoredUnused(j.Name, c.Volume.Name, r.Source)}
		}
	}
	return nil
}
