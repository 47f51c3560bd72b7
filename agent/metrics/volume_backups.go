package metrics

import (
	"cube/agent/server/status"
	"cube/api"
)

func volumeBackupMetrics(s *scrape, m *status.ClusterMetrics) {
	good := s.gauges("cube_volume_backup_timestamp_seconds", "Time of the last good backup, or 0 if there is none.")
	faults := s.gauges("cube_volume_backup_fault", "1 if the backups in any store have the fault, otherwise 0.")
	for _, v := range m.Volumes {
		good.add(float64(max(0, v.LastGood.Unix())), labels("namespace", v.Namespace, "volume", v.Name))
		for _, f := range api.BackupFaults() {
			faults.add(boolValue(v.Faults[f]), labels("namespace", v.Namespace, "volume", v.Name, "fault", string(f)))
		}
	}
}
