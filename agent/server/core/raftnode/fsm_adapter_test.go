package raftnode

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"cube/fsm"
)

// TestSnapshotsAreStaggered checks that servers have different limits, so that they don't all write snapshots at the
// same time.
func TestSnapshotsAreStaggered(t *testing.T) {
	limits := map[int64]bool{}
	for range 20 {
		limit := newAdapter(fsm.New(), nil, nil).limit.Load()
		if limit < minSnapshotBytes || limit >= minSnapshotBytes*3/2 {
			t.Errorf("limit is %d bytes, want 16 to 24 MiB", limit)
		}
		limits[limit] = true
	}
	if len(limits) < 10 {
		t.Errorf("20 servers have only %d limits", len(limits))
	}
}

// slow is a writer that takes this long for each write.
type slow time.Duration

func (s slow) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(s))
	return len(b), nil
}

// TestSnapshotPauses checks that writing a snapshot pauses for as long as it writes, but not after every small write.
func TestSnapshotPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		p := &throttledWriter{w: slow(time.Millisecond), began: start}
		for i, want := range []time.Duration{1, 2, 3, 4, 10, 11, 12, 13, 14, 20} {
			if _, err := p.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(start); took != want*time.Millisecond {
				t.Errorf("%d writes took %s, want %s", i+1, took, want*time.Millisecond)
			}
		}
		p.w = slow(time.Minute) // as if the process was suspended
		start = time.Now()
		if _, err := p.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took != time.Minute+maxPause {
			t.Errorf("a write of one minute took %s with its pause, want %s", took, time.Minute+maxPause)
		}
	})
}

// TestDeleteRange checks that long ranges are deleted in steps, and that the log never has a gap.
func TestDeleteRange(t *testing.T) {
	b, err := raftboltdb.NewBoltStore(filepath.Join(t.TempDir(), "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	w := &watchedStore{stalls: &stalls{}, appendLogs: b.StoreLogs,
		BoltStore: b, limit: writeTimeout, fail: func(err error) { t.Error(err) },
		disk: newDiskSpace(t.TempDir(), hclog.NewNullLogger())}
	var logs []*raft.Log
	for i := range uint64(3*deleteBatchSize + 500) {
		logs = append(logs, &raft.Log{Index: i + 1, Term: 1})
	}
	if err := w.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ from, to, first, last uint64 }{
		{1, 2*deleteBatchSize + 10, 2*deleteBatchSize + 11, 3*deleteBatchSize + 500},                      // log prefix
		{2*deleteBatchSize + 11, 2*deleteBatchSize + 11, 2*deleteBatchSize + 12, 3*deleteBatchSize + 500}, // one entry
		{2*deleteBatchSize + 20, 2*deleteBatchSize + 19, 2*deleteBatchSize + 12, 3*deleteBatchSize + 500}, // empty
		{2*deleteBatchSize + 20, 3*deleteBatchSize + 500, 2*deleteBatchSize + 12, 2*deleteBatchSize + 19}, // log suffix
	} {
		if err := w.DeleteRange(c.from, c.to); err != nil {
			t.Fatal(err)
		}
		first, err1 := w.FirstIndex()
		last, err2 := w.LastIndex()
		if err := errors.Join(err1, err2); err != nil || first != c.first || last != c.last {
			t.Errorf("after deleting %d to %d, the log goes from %d to %d: %v", c.from, c.to, first, last, err)
		}
	}
	for i := uint64(2*deleteBatchSize + 12); i <= 2*deleteBatchSize+19; i++ {
		if err := w.GetLog(i, new(raft.Log)); err != nil {
			t.Errorf("entry %d: %v", i, err)
		}
	}
}
