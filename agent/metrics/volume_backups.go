package metrics

import "cube/agent/server/operations/status"

func volumeBackupMetrics(s *scrape, m *status.ClusterMetrics) {
	good := s.gauges("cube_volume_backup_timestamp_seconds", "Time of the last good backup, or 0 if there is none.")
	for _, v := range m.Volumes {
		good.add(float64(max(0, v.LastGood.Unix())), labels("namespace", v.Namespace, "volume", v.Name))
	}
}
