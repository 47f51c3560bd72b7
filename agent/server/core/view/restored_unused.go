package view

import (
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// RestoredUnused warns if the job now mounts a different volume for the same source. For example, a user deletes the
// volume "data" and runs the job again, which creates "data_db". Restoring "data" then has no effect on the job.
func RestoredUnused(s *fsm.Snapshot, m *api.VolumeMove) []api.Problem {
	j, label := s.Job(m.Backup.Job), m.Volume.Label
	if label.Kind == api.VolumeOwn && label.Slot > 0 { // The job only names the volumes of its first instance.
		return nil
	}
	if j == nil || j.Uses(m.Volume.Name) {
		return nil
	}
	for _, r := range j.WrittenVolumes() {
		if r.Kind == api.VolumeOwn && r.AsDeclared() == label.Source {
			return []api.Problem{wording.RestoredUnused(j.Name, m.Volume.Name, r.Source)}
		}
	}
	return nil
}
