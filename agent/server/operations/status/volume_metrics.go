package status

import (
	"time"

	"cube/api"
)

// maxMetricVolumes limits the number of series, like maxMetricJobs.
const maxMetricVolumes = 1000

// VolumeMetrics describes the backups of a namespace's volumes with one name. It has the worst values of all nodes.
type VolumeMetrics struct {
	Namespace string
	Name      string // "other" for the volumes over the limit
	LastGood  time.Time
}

func volumeMetrics(all []api.VolumeData) (out []*VolumeMetrics) {
	type key struct{ namespace, name string }
	byKey := map[key]*VolumeMetrics{}
	for _, d := range all {
		k := key{api.NamespaceOf(d.Job), d.Volume}
		if byKey[k] == nil && len(out) >= maxMetricVolumes {
			k.name = "other"
		}
		var lastGood time.Time
		if b := api.LastGoodBackup(d.Backups); b != nil {
			lastGood = b.SafeUntil()
		}
		m := byKey[k]
		if m == nil {
			m = &VolumeMetrics{k.namespace, k.name, lastGood}
			byKey[k] = m
			out = append(out, m)
		}
		if lastGood.Before(m.LastGood) {
			m.LastGood = lastGood
		}
	}
	return out
}
