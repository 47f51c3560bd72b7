package volumestore

import (
	"maps"
	"sync"
	"time"
)

// baselineLife is how long snapshots are only amended. Then restic compares every file with its own records again.
const baselineLife = 24 * time.Hour

// baseline says which files a snapshot surely has. The zero value knows of none.
type baseline struct {
	snapshot string
	files    fileSet
	// vanished has what restic didn't find. If a directory was only away for a moment, its files look unchanged.
	vanished map[pathID]bool
	flushed  time.Time         // see rpc.BackupResult
	examined time.Time         // when restic last looked at every file
	indexes  map[string][]byte // of the repository; see spool.seen
}

// baselines remembers the latest snapshots of a node's volumes. It is only in memory, so the first backup after a
// restart is restic's alone. The zero value is ready for concurrent use.
type baselines struct {
	mu         sync.Mutex
	bySnapshot map[string]baseline
}

func (all *baselines) get(snapshot string) baseline {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.bySnapshot, func(_ string, b baseline) bool { return time.Since(b.examined) > baselineLife })
	return all.bySnapshot[snapshot]
}

// take forgets the baseline that it returns, so that a failed backup isn't repeated in the same way.
func (all *baselines) take(snapshot string) baseline {
	b := all.get(snapshot)
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.bySnapshot, snapshot)
	return b
}

func (all *baselines) put(b baseline) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.bySnapshot == nil {
		all.bySnapshot = map[string]baseline{}
	}
	all.bySnapshot[b.snapshot] = b
}
