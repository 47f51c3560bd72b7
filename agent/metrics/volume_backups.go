package metrics

import "cube/agent/server/operations/status"

func volumeBackupMetrics(s *scrape, m *status.ClusterMetrics) {
	good := s.gauges("cube_volume_backup_timestamp_seconds", "Time up to which a good backup has all writes, or 0.")
	for v, lastGood := range m.LastGoodBackups {
		good.add(float64(max(0, lastGood.Unix())), labels("namespace", v.Namespace, "volume", v.Name))
	}
}
