package raftnode

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

func TestLargeEntriesAreNotCached(t *testing.T) {
	for size, want := range map[int]bool{maxCachedEntry: true, maxCachedEntry + 1: false} {
		store := raft.NewInmemStore()
		cache, err := newLogCache(store)
		err = errors.Join(err, cache.StoreLogs([]*raft.Log{{Index: 1, Data: make([]byte, size)}}),
			cache.GetLog(1, new(raft.Log)), store.DeleteRange(1, 1))
		if cached := cache.GetLog(1, new(raft.Log)) == nil; err != nil || cached != want {
			t.Errorf("%d bytes: cached is %v, want %v (%v)", size, cached, want, err)
		}
	}
}
