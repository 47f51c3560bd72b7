package state

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/instance"
	"cube/internal/lib/backoff"
	"cube/internal/lib/watchdog"
)

// Saver writes the client's state in the background, so that instances never have to wait for the disk. After a crash,
// the latest changes may be missing from state.db. The client then recovers them from the drivers. While the disk is
// full, changes are kept in memory.
type Saver struct {
	log hclog.Logger
	// st is nil until the store has been created. It is only accessed from the saver goroutine.
	st Store
	// create opens a new store. If its argument is true, it first moves the damaged file aside.
	create func(damaged bool) (Store, error)
	// rewrite requests a full rewrite of the state after a corrupt store has been replaced.
	rewrite func()

	mu      sync.Mutex // guards the fields below
	pending Changes
	writing context.Context // done if the write in progress has stalled; nil if there is none
	lastErr error           // result of the most recent write

	wake chan struct{} // signals that changes are pending
}

func newSaver(log hclog.Logger, create func(damaged bool) (Store, error)) *Saver {
	return &Saver{log: log, create: create, wake: make(chan struct{}, 1)}
}

// WrapStore lets tests inject faults. Call it before Run.
func (s *Saver) WrapStore(wrap func(Store) Store) { s.st = wrap(s.st) }

// Put queues changes for the next write. It does not block.
func (s *Saver) Put(changes *Changes) {
	if changes.Empty() {
		return
	}
	s.mu.Lock()
	s.pending.merge(changes)
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// These constants control the backoff after a failed write. The usual cause is a full disk, so there is no point in
// retrying quickly.
const (
	saveRetryDelay    = time.Second
	saveMaxRetryDelay = 30 * time.Second
)

// Run writes changes until ctx is done. It then writes the remaining changes and closes the store. After it has
// replaced a corrupt store, it calls rewrite, which must have the whole state put again.
func (s *Saver) Run(ctx context.Context, rewrite func()) error {
	s.rewrite = rewrite
	failures := 0
	for {
		wake, retry := s.wake, (<-chan time.Time)(nil)
		if err := s.write(); err != nil {
			wake, retry = nil, time.After(backoff.Delay(saveRetryDelay, saveMaxRetryDelay, failures))
			failures++
		} else {
			failures = 0
		}
		select {
		case <-wake:
		case <-retry:
		case <-ctx.Done():
			err := s.write()
			if s.st != nil {
				err = errors.Join(err, s.st.Close())
			}
			return err
		}
	}
}

// write saves the pending changes. On failure, the changes remain pending.
func (s *Saver) write() error {
	s.mu.Lock()
	changes := s.pending
	s.pending = Changes{}
	s.mu.Unlock()
	if changes.Empty() {
		return nil
	}
	writing, cancel := watchdog.WithTimeout(context.Background(), stallTimeout)
	defer cancel()
	s.mu.Lock()
	s.writing = writing
	s.mu.Unlock()
	err := s.save(&changes)
	s.mu.Lock()
	s.writing = nil
	if err != nil {
		newer := s.pending
		s.pending = changes
		s.pending.merge(&newer)
	}
	before := s.lastErr
	s.lastErr = err
	s.mu.Unlock()
	switch {
	case err != nil && before == nil:
		s.log.Error("failed to save client state, retrying; instances will keep running", "error", err)
	case err == nil && before != nil:
		s.log.Info("resumed saving client state")
	}
	return err
}

// save writes changes to the store, recreating the store if it is corrupt.
func (s *Saver) save(changes *Changes) (err error) {
	if s.st == nil {
		s.st, err = s.create(false)
		if err != nil {
			return err
		}
	}
	err = s.st.Save(changes)
	if !errors.Is(err, ErrCorrupt) {
		return err
	}
	s.log.Error("state.db is corrupt; renaming it to state.db.damaged and creating a new database", "error", err)
	s.st = nil // do not close the store, because bbolt may still be holding its internal lock
	st, createErr := s.create(true)
	if createErr != nil {
		return errors.Join(err, createErr)
	}
	s.st = st
	s.rewrite()
	return s.st.Save(changes)
}

// LastError returns the error from the latest write, or nil if the write succeeded.
func (s *Saver) LastError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastErr
}

// stallTimeout is long enough for a write to a disk that is busy unpacking images.
const stallTimeout = 20 * time.Second

// ErrDiskStalled describes the condition that Stalled reports.
var ErrDiskStalled = errors.New("the disk with the agent's data directory is not responding")

// Stalled reports whether the current write has taken longer than stallTimeout.
func (s *Saver) Stalled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writing != nil && s.writing.Err() != nil
}

// Cluster holds what the client knows about its cluster.
type Cluster struct {
	Cluster string // cluster ID; "" before the first registration
	Epoch   uint32
	Index   uint64 // the latest index that the node has seen
	Servers []string
	Network api.NodeNetwork `json:",omitzero"`
	// DataDir is the data directory's path as of the last registration. It is used to detect that the directory has
	// been copied.
	DataDir string
	// DisconnectedSince is zero while the node is connected.
	DisconnectedSince time.Time `json:",omitzero"`
}

// Saved is the state loaded from state.db.
type Saved struct {
	Node        string // node ID; "" if the file is new
	Cluster     Cluster
	Allocations []instance.State
	Specs       map[SpecKey][]byte // Specs holds the encoded job specifications, exactly as the servers sent them.
}

// Changes is a batch of updates to state.db. A nil value deletes the entry.
type Changes struct {
	Cluster     []byte // nil if unchanged
	Allocations map[api.ID][]byte
	Specs       map[SpecKey][]byte
}

// Empty reports whether there is nothing to write.
func (s *Changes) Empty() bool {
	return s.Cluster == nil && len(s.Allocations) == 0 && len(s.Specs) == 0
}

// SetAllocation stores an encoded instance.State.
func (s *Changes) SetAllocation(id api.ID, v []byte) {
	if s.Allocations == nil {
		s.Allocations = map[api.ID][]byte{}
	}
	s.Allocations[id] = v
}

// SetSpec stores an encoded job version.
func (s *Changes) SetSpec(key SpecKey, v []byte) {
	if s.Specs == nil {
		s.Specs = map[SpecKey][]byte{}
	}
	s.Specs[key] = v
}

// merge applies a newer set of changes to s, overwriting existing entries.
func (s *Changes) merge(newer *Changes) {
	if newer.Cluster != nil {
		s.Cluster = newer.Cluster
	}
	for id, v := range newer.Allocations {
		s.SetAllocation(id, v)
	}
	for key, v := range newer.Specs {
		s.SetSpec(key, v)
	}
}

// SpecKey identifies a job version.
type SpecKey struct {
	Job     string
	Version uint64
}
