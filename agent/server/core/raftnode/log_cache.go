package raftnode

import (
	"slices"

	"github.com/hashicorp/raft"
)

// maxCachedEntry is well above the size at which plans are split, so that they are replicated from memory.
const maxCachedEntry = 384 << 10

// logCache keeps large entries out of raft.LogCache, which only limits their number. It would hold a copy of every
// large job, even of one that was refused.
type logCache struct {
	*raft.LogCache
	store raft.LogStore
}

func newLogCache(store raft.LogStore) (logCache, error) {
	cache, err := raft.NewLogCache(logCacheSize, store)
	return logCache{cache, store}, err
}

// StoreLogs implements raft.LogStore. Skipping the cache leaves nothing stale in it: Raft deletes entries before it
// replaces them, and that empties the cache.
func (c logCache) StoreLogs(logs []*raft.Log) error {
	if slices.ContainsFunc(logs, func(l *raft.Log) bool { return len(l.Data) > maxCachedEntry }) {
		return c.store.StoreLogs(logs)
	}
	return c.LogCache.StoreLogs(logs)
}
