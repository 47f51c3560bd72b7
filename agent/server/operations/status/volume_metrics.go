package status

import (
	"time"

	"cube/api"
)

// maxMetricVolumes limits the number of series, like maxMetricJobs.
const maxMetricVolumes = 1000

// MetricVolume stands for all of a namespace's volumes with one name.
type MetricVolume struct {
	Namespace string
	Name      string // "other" for the volumes over the limit
}

func lastGoodBackups(all []api.VolumeData) map[MetricVolume]time.Time {
	oldest := map[MetricVolume]time.Time{}
	for _, d := range all {
		v := MetricVolume{api.NamespaceOf(d.Job), d.Volume}
		if _, known := oldest[v]; !known && len(oldest) >= maxMetricVolumes {
			v.Name = "other"
		}
		var lastGood time.Time
		if b := api.LastGoodBackup(d.Backups); b != nil {
			lastGood = b.SafeUntil()
		}
		if before, known := oldest[v]; !known || lastGood.Before(before) {
			oldest[v] = lastGood
		}
	}
	return oldest
}
