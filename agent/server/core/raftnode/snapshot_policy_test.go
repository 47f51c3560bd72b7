package raftnode

import (
	"testing"

	"github.com/hashicorp/raft"

	"cube/fsm"
)

// TestSnapshotsDependOnLogSize checks that a snapshot is due when the log is as large as the last snapshot, within the
// limits.
func TestSnapshotsDependOnLogSize(t *testing.T) {
	a := newAdapter(fsm.New(), nil, nil)
	a.jitter = func(int64) int64 { return 0 }
	due := func() bool {
		select {
		case <-a.due:
			return true
		default:
			return false
		}
	}
	for _, c := range []struct{ last, limit int64 }{{0, 16 << 20}, {1 << 20, 16 << 20}, {20 << 20, 20 << 20},
		{1 << 30, 64 << 20}} {
		a.setLimit(c.last)
		a.count(int(c.limit) - 1)
		if due() {
			t.Errorf("after a snapshot of %d bytes, the next one is due too early", c.last)
		}
		a.count(1)
		if !due() {
			t.Errorf("after a snapshot of %d bytes, the next one is not due after %d bytes of log", c.last, c.limit)
		}
		a.count(1)
		if due() {
			t.Errorf("after a snapshot of %d bytes, the next one is signalled twice", c.last)
		}
		a.count(int(c.limit) - 1)
		if !due() {
			t.Errorf("after a snapshot of %d bytes, the next one is not signalled again", c.last)
		}
		if _, err := a.Snapshot(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestSnapshotSize checks that the size of a snapshot is counted both when it is written and when it is read.
func TestSnapshotSize(t *testing.T) {
	store := raft.NewInmemSnapshotStore()
	sink, err := store.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	var wrote int64
	if err := (&persister{fsm.New().Snapshot(), func(n int64) { wrote = n }}).Persist(sink); err != nil {
		t.Fatal(err)
	}
	meta, content, err := store.Open(sink.ID())
	if err != nil {
		t.Fatal(err)
	}
	counted := &counter{r: content}
	if err := fsm.New().Restore(counted); err != nil {
		t.Fatal(err)
	}
	if wrote != meta.Size || counted.bytes != meta.Size {
		t.Errorf("snapshot has %d bytes, but counted %d when writing and %d when reading", meta.Size,
			wrote, counted.bytes)
	}
}
