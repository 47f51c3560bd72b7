package raftnode

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"cube/api"
	"cube/internal/lib/signal"
)

const (
	// writeTimeout is how long a write to raft.db may take before the server stands back: it stops leading, and its
	// nodes go to other servers. In Raft, a leader with a stalled disk would keep its leadership and commit nothing
	// (hashicorp/raft #503, #612, #614). The only voter just waits: nobody can take over, and nodes still get service
	// names and routes from its memory.
	writeTimeout = 5 * time.Second
	// fatalTimeouts is the number of such timeouts after which the disk counts as dead, and the server exits.
	fatalTimeouts = 12
)

// stalls tracks whether the disk keeps this server from following the cluster.
type stalls struct {
	writes  atomic.Int32 // those that are overdue
	noRoom  atomic.Bool  // the latest entries didn't fit. The leader keeps sending them.
	changed signal.Broadcast
}

func (s *stalls) active() bool { return s.writes.Load() > 0 || s.noRoom.Load() }

func (s *stalls) setNoRoom(full bool) {
	if s.noRoom.Swap(full) != full {
		s.changed.Notify()
	}
}

func (s *stalls) add(n int32) {
	s.writes.Add(n)
	s.changed.Notify()
}

// watchedStore wraps raft.db with a watchdog for writes that exceed the time limit. The write itself stays blocked.
// Write errors are also passed to diskSpace so that it can detect a full disk.
type watchedStore struct {
	*raftboltdb.BoltStore
	appendLogs  func([]*raft.Log) error // takes the place of BoltStore.StoreLogs
	limit       time.Duration
	stalls      *stalls
	fail        func(error)
	disk        *diskSpace
	isOnlyVoter func() bool // isOnlyVoter reports whether this server is the only voter.
	beforeWrite func()      // can be nil
}

// watchdogChecks is how many times the watchdog must fire before it reports a write as stalled. With a single timer, a
// suspended process or machine would look like a stalled disk.
const watchdogChecks = 5

// mustWrite intercepts errors from persisting a vote or term, since Raft panics on such errors. If the disk is full,
// mustWrite shuts the server down cleanly and never returns.
func (w *watchedStore) mustWrite(err error) error {
	if !isFull(err) {
		return err
	}
	w.fail(api.Errorf(api.CodeUnavailable,
		"shutting down because the disk is full (%w). Free up space and restart the agent", err))
	select {}
}

func (w *watchedStore) watch(what string) (stop func()) {
	if w.beforeWrite != nil {
		defer w.beforeWrite() // once the watchdog is running
	}
	var mu sync.Mutex // guards the variables below
	var checks int
	var stalled, over bool
	var t *time.Timer
	mu.Lock()
	defer mu.Unlock()
	t = time.AfterFunc(w.limit/watchdogChecks, func() {
		mu.Lock()
		defer mu.Unlock()
		checks++
		switch {
		case over:
			return
		case checks == watchdogChecks && w.isOnlyVoter():
			w.disk.logger.Error("the disk is unresponsive: nothing can change until it is back", "waiting_for", what)
			return
		case checks == watchdogChecks:
			w.disk.logger.Error("the disk is unresponsive: the other servers take over until it is back",
				"waiting_for", what)
			stalled = true
			w.stalls.add(1)
		case checks == watchdogChecks*fatalTimeouts:
			w.fail(api.Errorf(api.CodeUnavailable, "the disk is unresponsive: %s took longer than %s. Shutting down",
				what, w.limit*fatalTimeouts))
			return
		}
		t.Reset(w.limit / watchdogChecks)
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		over = true
		t.Stop()
		if stalled {
			w.disk.logger.Info("the disk responds again")
			w.stalls.add(-1)
		}
	}
}

func (w *watchedStore) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

func (w *watchedStore) StoreLogs(logs []*raft.Log) error {
	defer w.watch("a write to the Raft log")()
	err := w.appendLogs(logs)
	w.disk.recordWrite(err)
	w.stalls.setNoRoom(isFull(err) && !w.isOnlyVoter())
	if err == nil && w.disk.syncedDir != "" {
		w.disk.reserve()
	}
	return err
}

// DeleteRange deletes old entries in batches so that appends can proceed in between. A range at the tail of the log is
// deleted atomically to avoid leaving a gap.
func (w *watchedStore) DeleteRange(first, last uint64) error {
	w.stalls.setNoRoom(false) // A snapshot has replaced these entries, and deleting them frees room.
	end, err := w.LastIndex()
	if err != nil {
		return err
	}
	for last < end && first+deleteBatchSize <= last {
		if err := w.delete(first, first+deleteBatchSize-1); err != nil {
			return err
		}
		first += deleteBatchSize
	}
	return w.delete(first, last)
}

func (w *watchedStore) delete(first, last uint64) error {
	// Use a longer timeout, since deleting up to 64 MiB from the tail of the log can take seconds. A timeout is still
	// needed because the deletion blocks appends.
	patient := *w
	patient.limit *= 6
	defer patient.watch("a deletion from the Raft log")()
	return w.BoltStore.DeleteRange(first, last)
}

func (w *watchedStore) Set(key, value []byte) error {
	defer w.watch("a write to the Raft store")()
	return w.mustWrite(w.BoltStore.Set(key, value))
}

// SetUint64 implements raft.StableStore. If the disk is full and this server is the only voter, it blocks until space
// is freed, which keeps Raft from starting a new term. Otherwise, the server would keep electing itself and then
// failing to write to the log.
func (w *watchedStore) SetUint64(key []byte, value uint64) error {
	if w.disk.wasFull.Load() && w.isOnlyVoter() {
		w.disk.await()
	}
	defer w.watch("a write to the Raft store")()
	return w.mustWrite(w.BoltStore.SetUint64(key, value))
}

// deleteBatchSize is the number of entries deleted per transaction. Each transaction blocks appends for a few
// milliseconds.
const deleteBatchSize = 1000
