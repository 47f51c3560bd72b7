package raftnode

import "testing"

func TestLargeEntriesShortenTheLog(t *testing.T) {
	for entriesPerSnapshot, want := range map[uint64]uint64{16: 64, 50_000: trailingLogs} {
		var h snapshotHistory
		for n := range uint64(10) {
			h.add(n * entriesPerSnapshot)
		}
		if got := h.trailing(10 * entriesPerSnapshot); got != want {
			t.Errorf("with %d entries between snapshots, %d are kept, want %d", entriesPerSnapshot, got, want)
		}
	}
}
