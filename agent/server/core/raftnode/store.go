package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"cube/api"
	"cube/internal/lib/dirlock"
)

// logCacheSize is the number of recent entries cached in memory for replication. The value comes from
// hashicorp/raft's benchmarks.
const logCacheSize = 512

// store is an open data directory.
type store struct {
	dir      string
	lock     *os.File
	bolt     *raftboltdb.BoltStore
	snaps    raft.SnapshotStore
	hadState bool // whether the directory contained Raft state when it was opened

	markerMu sync.Mutex // guards marker and its file while Raft runs
	marker   marker
	recorded atomic.Uint32 // an FSM version that the marker covers, so that appends needn't wait for markerMu
}

// openStore locks and opens the server's data directory. It fails if the directory has lost data or belongs to another
// server. If id is empty, any directory with existing state is accepted, regardless of its owner. For noSync, see
// Config.NoSync.
func openStore(dir, id string, noSync bool, logger hclog.Logger) (*store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("failed to create data directory: %w", err)
	}
	lock, err := dirlock.Take(dir, api.RoleServer)
	if err != nil {
		return nil, err
	}
	s := &store{dir: dir, lock: lock}
	if err := s.open(id, noSync, logger); err != nil {
		s.close() // Ignore any error from closing the store so that the original error is reported.
		return nil, err
	}
	return s, nil
}

func (s *store) open(id string, noSync bool, logger hclog.Logger) error {
	m, err := readMarker(s.dir)
	if err != nil {
		return err
	}
	if id == "" {
		if m == nil {
			return api.Errorf(api.CodeNotFound, "%s is not a server data directory: %s is missing", s.dir,
				markerFile)
		}
		id = m.ServerID
	}
	if m != nil && m.ServerID != id {
		return api.Errorf(api.CodeConflict,
			"%s belongs to server %s, but this is server %s: choose another -data-dir", s.dir,
			m.ServerID, id)
	}
	path := filepath.Join(s.dir, raftFile)
	if err := checkRaftFile(path, m); err != nil {
		return err
	}
	s.bolt, err = openBolt(path, noSync)
	if err != nil {
		return err
	}
	s.snaps, err = raft.NewFileSnapshotStoreWithLogger(s.dir, retainSnapshots, logger)
	if err != nil {
		return fmt.Errorf("failed to open snapshot store in %s: %w", s.dir, err)
	}
	s.snaps = recordingSnapshots{s.snaps, s.recordStateVersions}
	s.removeUnfinishedSnapshots(logger)
	s.hadState, err = raft.HasExistingState(s.bolt, s.bolt, s.snaps)
	if err != nil {
		return corruptionError(path, err)
	}
	return s.verifyOwner(id, m)
}

// removeUnfinishedSnapshots deletes what a crash has left behind. Raft ignores these directories, but never deletes
// them.
func (s *store) removeUnfinishedSnapshots(logger hclog.Logger) {
	unfinished, _ := fs.Glob(os.DirFS(s.dir), "snapshots/*.tmp") // only fails for an invalid pattern
	for _, name := range unfinished {
		if err := os.RemoveAll(filepath.Join(s.dir, name)); err != nil {
			logger.Warn("failed to delete an unfinished snapshot", "error", err)
		}
	}
}

// lastIndex returns the highest index found in either the log or a snapshot.
func (s *store) lastIndex() (uint64, error) {
	last, err := s.bolt.LastIndex()
	if err != nil {
		return 0, err
	}
	snaps, err := s.snaps.List()
	if err != nil {
		return 0, err
	}
	if len(snaps) > 0 {
		last = max(last, snaps[0].Index)
	}
	return last, nil
}

// close closes all files and then releases the lock.
func (s *store) close() error {
	var err error
	if s.bolt != nil {
		err = s.bolt.Close()
	}
	return errors.Join(err, s.lock.Close())
}
