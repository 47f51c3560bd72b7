// Package fsm implements the cluster's state machine. Each server builds the same state from the same Raft log.
//
// A Machine applies commands one by one. It never uses the clock, random numbers, files or the network, so the same log
// produces the same state on every server, byte for byte. It does not depend on Raft. Readers use a Snapshot, which is
// cheap and immutable, and never blocks the writer. DESIGN.md explains the reasons for this design and its drawbacks.
//
// Each file covers one kind of object: its table, commands, queries and snapshot encoding.
package fsm

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// Machine is the replicated state. Its methods are safe for concurrent use, except that Apply and Restore must be
// called by one goroutine, in log order.
type Machine struct {
	mu         sync.Mutex // guards state and snapshot
	state      *state
	snapshot   *Snapshot     // snapshot of the current state; nil until a reader requests it
	fsmVersion atomic.Uint32 // copy of state.fsmVersion
	log        changeLog     // guarded by mu
	watches    watches
	observer   Observer // can be nil
	latest     atomic.Pointer[sharedSnapshot]
}

// sharedSnapshot is the snapshot for the readers that arrive between two entries. Only the first of them takes
// Machine.mu. Otherwise, Apply would wait behind thousands of readers for each entry. The other readers wait on a
// channel, because a sync.Once would wake them one by one.
type sharedSnapshot struct {
	claimed  atomic.Bool
	ready    chan struct{} // closed once snapshot is set
	snapshot *Snapshot
}

// Observer receives events from a Machine. Apply and Restore call the observer in log order. Its methods must not block
// or call back into the Machine.
type Observer interface {
	// Applied is called with the events produced by a single log entry, in order. The slice is reused after the call
	// returns.
	Applied(index uint64, events []model.Event)
	// Restored is called after the state is restored from a snapshot. No events are delivered for the skipped entries.
	Restored(index uint64)
}

// Observe sets the observer. Call it before the first Apply.
func (m *Machine) Observe(o Observer) { m.observer = o }

// New returns a Machine with an empty state.
func New() *Machine {
	m := &Machine{state: newState(), watches: watches{waiting: map[WatchKey]chan struct{}{}}}
	m.expireSnapshot()
	return m
}

// Result is the result of a command.
type Result struct {
	Index uint64
	// Err is or wraps an *api.Error if the command was rejected. A rejected command does not change the state.
	Err        error
	Registered []RegisteredJob // set by commands that can create or change a job version
	// Evaluation is the job's open evaluation, or 0 if it has none. It is set by StopJob and StopAllocation.
	Evaluation api.ID
	Rejections []model.Rejection // set by CommitPlan
	Accepted   int               // Accepted is the number of accepted placements. It is set by CommitPlan.
	// Unknown lists the reported allocations that don't belong to the reporting node. It is set by UpdateStatuses.
	Unknown  []api.ID
	Replayed bool // true if this is the saved result of a request that was already applied
}

// Apply applies a log entry. index is its Raft index, which must be greater than that of any earlier entry. If a
// command cannot be applied, Result.Err contains the reason, and only the index, clock and audit log are updated.
//
// Always pass a command returned by Decode, even on the server that created it. Encoding can alter values such as JSON
// numbers, and all servers must apply identical values. Apply retains references into the command, so the caller must
// not modify it afterward.
func (m *Machine) Apply(index uint64, c *Command) Result {
	m.mu.Lock()
	result := m.state.apply(index, c)
	m.expireSnapshot()
	m.fsmVersion.Store(uint32(m.state.fsmVersion))
	changed, events := m.state.changes, m.state.events
	m.state.changes, m.state.events = changed[:0], events[:0]
	if m.observer != nil {
		m.observer.Applied(index, events)
	}
	m.log.record(changed)
	m.watches.wake(changed) // Wake the watchers while still holding the lock, because the next Apply reuses the slice.
	m.mu.Unlock()
	return result
}

// Snapshot returns an immutable, consistent view of the state as of the last Apply. It runs in constant time.
func (m *Machine) Snapshot() *Snapshot {
	shared := m.latest.Load()
	if shared.claimed.CompareAndSwap(false, true) {
		m.mu.Lock()
		shared.snapshot = m.snapshotLocked()
		m.mu.Unlock()
		close(shared.ready)
	}
	<-shared.ready
	return shared.snapshot
}

// expireSnapshot must be called after the state has changed, before observers and watchers learn of it.
func (m *Machine) expireSnapshot() {
	m.snapshot = nil
	m.latest.Store(&sharedSnapshot{ready: make(chan struct{})})
}

func (m *Machine) snapshotLocked() *Snapshot {
	if m.snapshot == nil {
		m.snapshot = m.state.snapshot()
	}
	return m.snapshot
}

// FSMVersion returns the active FSM version. Unlike Snapshot, it never waits for Apply.
func (m *Machine) FSMVersion() uint16 { return uint16(m.fsmVersion.Load()) }

// Restore replaces the state with a snapshot written by Persist and wakes all watchers. On error, the state is left
// unchanged. After a restore, the caller should apply the log entries that follow the snapshot's index (see Inspect).
func (m *Machine) Restore(r io.Reader) error {
	restored, err := restore(r)
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.state = restored
	m.expireSnapshot()
	m.log = changeLog{}
	m.fsmVersion.Store(uint32(restored.fsmVersion))
	if m.observer != nil {
		m.observer.Restored(restored.index)
	}
	m.mu.Unlock()
	m.watches.wakeAll()
	return nil
}

// state is the writer's mutable state: the tables plus bookkeeping that snapshots do not need.
type state struct {
	tables
	handles    map[string]uint32     // maps names to handles; the inverse of tables.names
	spare      []uint32              // handles that can be used again
	keptNames  int                   // number of names after the last freeNames
	replies    map[string]*request   // recent requests by ID, to detect retries
	changes    []WatchKey            // rows that the current entry has changed
	systemJobs rowtree.Dense[string] // system jobs to evaluate when a node becomes available
	events     []model.Event         // events emitted by the current entry
	addressed  []string              // jobs that the current entry has changed; see assignOptionalAddresses
	by         string                // user who issued the current command; "" if a server issued it
	noRevert   map[string]string     // see Verdict; for the current command

	// These hints speed up nearby writes to the allocation indexes. They don't affect the results.
	slotHint, nodeHint, oldNodeHint btree.PathHint
}

func newState() *state {
	return &state{tables: newTables(), handles: map[string]uint32{}, replies: map[string]*request{},
		systemJobs: rowtree.NewDense(func(a, b string) bool { return a < b })}
}

// apply advances the FSM clock and runs the command.
func (s *state) apply(index uint64, c *Command) Result {
	if index <= s.index {
		return refused(index, api.Errorf(api.CodeConflict, "log entry %d was already applied: the state is at index %d",
			index,
			s.index))
	}
	stale := c.Verdict != nil && c.Verdict.Index != s.basisOf(c.Verdict)
	s.beginEntry(index, c)
	s.freeNames()
	replay, hash, err := s.findRetry(c)
	if err != nil {
		return refused(index, err)
	}
	if replay != nil {
		return *replay
	}
	if stale {
		return refused(index, ErrStaleVerdict)
	}
	result := s.dispatch(c)
	s.advanceRuns()
	s.assignOptionalAddresses()
	if result.Err == nil {
		s.remember(c, hash, result)
		if c.Verdict != nil && c.Verdict.Data {
			s.touch(WatchKey{Table: TableVerdicts})
		}
	}
	if c.Audit != nil {
		s.appendAudit(c, result)
	}
	s.timeline.Record(s.events)
	s.queueCrashes()
	return result
}

func (s *state) beginEntry(index uint64, c *Command) {
	s.index = index
	s.now = max(s.now, c.At)
	s.changed[TableAny] = index
	s.by = userOf(c.Who)
	s.noRevert = nil
	if c.Verdict != nil {
		s.noRevert = c.Verdict.NoRevert
	}
	s.expireQuarantines()
}

// time returns the state machine's logical time, which advances only when a log entry is applied.
func (s *state) time() time.Time { return time.Unix(0, s.now).UTC() }

func (s *state) done() Result { return Result{Index: s.index} }

func refused(index uint64, err error) Result { return Result{Index: index, Err: err} }
