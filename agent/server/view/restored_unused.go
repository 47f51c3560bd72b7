package view

import (
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// RestoredUnused warns if a restore fills a volume whose job has since got another for the same source. That happens if
// the job's file is run while a volume is gone that Cube hadn't named after the job.
func RestoredUnused(s *fsm.Snapshot, m *api.VolumeMove) []api.Problem {
	j, label := s.Job(m.Backup.Job), m.Volume.Label
	further := label.Kind == api.VolumeOwn && label.Slot > 0 // The job only names the volumes of its first instance.
	if j == nil || further || j.Uses(m.Volume.Name) {
		return nil
	}
	for _, r := range j.WrittenVolumes() {
		if r.Kind == api.VolumeOwn && r.AsDeclared() == label.Source {
			return []api.Problem{wording.RestoredUnused(j.Name, m.Volume.Name, r.Source)}
		}
	}
	return nil
}
