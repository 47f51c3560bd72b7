package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/instance"
	"cube/internal/lib/backoff"
)

// saver writes the client's state in the background, so that instances never have to wait for the disk. After a crash,
// the latest changes may be missing from state.db. The client then recovers them from the drivers. While the disk is
// full, changes are kept in memory.
type saver struct {
	log hclog.Logger
	// st is nil until the store has been created. It is only accessed from the saver goroutine.
	st store
	// create opens a new store. If its argument is true, it first moves the damaged file aside.
	create func(damaged bool) (store, error)
	// rewrite requests a full rewrite of the state after a corrupt store has been replaced.
	rewrite func()

	mu           sync.Mutex // guards the fields below
	pending      stateChanges
	writingSince time.Time // zero unless a write is in progress
	lastErr      error     // result of the most recent write

	wake chan struct{} // signals that changes are pending
}

func newSaver(log hclog.Logger, create func(damaged bool) (store, error)) *saver {
	return &saver{log: log, create: create, wake: make(chan struct{}, 1)}
}

// wrapStore lets tests inject faults. Call it before Run.
func (s *saver) wrapStore(wrap func(store) store) { s.st = wrap(s.st) }

// put queues changes for the next write. It does not block.
func (s *saver) put(changes *stateChanges) {
	if changes.empty() {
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

// run writes changes until ctx is done. It then writes the remaining changes and closes the store. After it has
// replaced a corrupt store, it calls rewrite, which must have the whole state put again.
func (s *saver) run(ctx context.Context, rewrite func()) error {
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
func (s *saver) write() error {
	s.mu.Lock()
	changes := s.pending
	s.pending = stateChanges{}
	s.mu.Unlock()
	if changes.empty() {
		return nil
	}
	s.mu.Lock()
	s.writingSince = time.Now()
	s.mu.Unlock()
	err := s.save(&changes)
	s.mu.Lock()
	s.writingSince = time.Time{}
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
func (s *saver) save(changes *stateChanges) (err error) {
	if s.st == nil {
		if s.st, err = s.create(false); err != nil {
			return err
		}
	}
	err = s.st.Save(changes)
	if !errors.Is(err, errCorrupt) {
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

// lastError returns the error from the latest write, or nil if the write succeeded.
func (s *saver) lastError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastErr
}

// stallTimeout tells a stalled disk from one that is busy unpacking images.
const stallTimeout = 20 * time.Second

// errDiskStalled describes the condition that Stalled reports.
var errDiskStalled = errors.New("the disk with the agent's data directory is not responding")

// stalled reports whether the current write has taken longer than stallTimeout.
func (s *saver) stalled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.writingSince.IsZero() && time.Since(s.writingSince) > stallTimeout
}

// clusterState holds what the client knows about its cluster.
type clusterState struct {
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

// savedState is the state loaded from state.db.
type savedState struct {
	Node        string // node ID; "" if the file is new
	Cluster     clusterState
	Allocations []instance.State
	Specs       map[specKey][]byte // Specs holds the encoded job specifications, exactly as the servers sent them.
}

// stateChanges is a batch of updates to state.db. A nil value deletes the entry.
type stateChanges struct {
	Cluster     []byte // nil if unchanged
	Allocations map[api.ID][]byte
	Specs       map[specKey][]byte
}

// empty reports whether there is nothing to write.
func (s *stateChanges) empty() bool {
	return s.Cluster == nil && len(s.Allocations) == 0 && len(s.Specs) == 0
}

// setAllocation stores an encoded instance.State.
func (s *stateChanges) setAllocation(id api.ID, v []byte) {
	if s.Allocations == nil {
		s.Allocations = map[api.ID][]byte{}
	}
	s.Allocations[id] = v
}

// setSpec stores an encoded job version.
func (s *stateChanges) setSpec(key specKey, v []byte) {
	if s.Specs == nil {
		s.Specs = map[specKey][]byte{}
	}
	s.Specs[key] = v
}

// merge applies a newer set of changes to s, overwriting existing entries.
func (s *stateChanges) merge(newer *stateChanges) {
	if newer.Cluster != nil {
		s.Cluster = newer.Cluster
	}
	for id, v := range newer.Allocations {
		s.setAllocation(id, v)
	}
	for key, v := range newer.Specs {
		s.setSpec(key, v)
	}
}

// specKey identifies a job version.
type specKey struct {
	Job     string
	Version uint64
}
