package raftnode

import (
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"cube/fsm"
)

// throttleInterval is how long the snapshot writer runs before sleeping for the same amount of time. Snapshots
// aren't urgent, and writing a million allocations would otherwise tie up a core for seconds.
const throttleInterval = 5 * time.Millisecond

// maxPause caps the sleep time so that a slow disk write doesn't cause an equally long pause.
const maxPause = 10 * throttleInterval

// persister writes a snapshot.
type persister struct {
	snapshot *fsm.Snapshot
	setLimit func(int64) // called with the size of the snapshot
}

// Persist implements raft.FSMSnapshot.
func (p *persister) Persist(sink raft.SnapshotSink) error {
	counted := &counter{w: &throttledWriter{w: sink, began: time.Now()}}
	if err := p.snapshot.Persist(counted); err != nil {
		sink.Cancel()
		return fmt.Errorf("failed to write snapshot %s: %w", sink.ID(), err)
	}
	if err := sink.Close(); err != nil {
		return err
	}
	p.setLimit(counted.bytes)
	return nil
}

// Release implements raft.FSMSnapshot.
func (p *persister) Release() {}

// counter counts bytes read or written.
type counter struct {
	r     io.Reader
	w     io.Writer
	bytes int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.bytes += int64(n)
	return n, err
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.bytes += int64(n)
	return n, err
}

// throttledWriter sleeps half of the time to leave CPU for more urgent work.
type throttledWriter struct {
	w     io.Writer
	began time.Time
}

func (p *throttledWriter) Write(b []byte) (int, error) {
	n, err := p.w.Write(b)
	if spent := time.Since(p.began); spent >= throttleInterval && err == nil {
		time.Sleep(min(spent, maxPause))
		p.began = time.Now()
	}
	return n, err
}
