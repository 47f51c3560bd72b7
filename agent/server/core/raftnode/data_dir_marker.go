package raftnode

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/atomicfile"
)

// markerInterval is how often the marker is updated. Its index only has to detect major data loss, so it is
// allowed to lag behind.
const markerInterval = 30 * time.Second

// formatVersion is the format of the marker and of Raft's files. Commit 21961ab5 already wrote format 2.
const formatVersion = 2

const (
	markerFile = "marker.json"
	raftFile   = "raft.db"
)

// marker records which server owns a data directory and how far it has applied the log. It is written after raft.db is
// created, so a marker without a usable raft.db indicates data loss.
type marker struct {
	Format    int
	ServerID  string
	ClusterID string // "" until the first entry is applied
	Index     uint64 // lower bound on the last index in raft.db or a snapshot
	Recovered bool   `json:",omitempty"` // see Node.Recovered

	// StateVersions are the rules that the log and the snapshots need, for each FSM version from 1 on.
	StateVersions []string
	Build         string // the build that last used the directory, which therefore knows these rules
}

// readMarker returns nil, nil if there is no marker.
func readMarker(dir string) (*marker, error) {
	path := filepath.Join(dir, markerFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read data directory marker file: %w", err)
	}
	var m marker
	if err := json.Unmarshal(b, &m); err != nil {
		return nil, api.Errorf(api.CodeInvalid,
			"%s is corrupt (%w): restore %s from a backup, or delete only that directory and rejoin the cluster",
			path, err, dir)
	}
	if reason := m.incompatibility(); reason != nil {
		return nil, api.Errorf(api.CodeIncompatible,
			"%s was %w. Nothing was changed. Install %s again, and see 'cube docs upgrade'",
			dir, reason, cmp.Or(m.Build, "that build"))
	}
	return &m, nil
}

// write replaces the marker atomically and syncs it to disk.
func (m *marker) write(dir string) error {
	b, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("failed to encode marker file: %w", err)
	}
	return atomicfile.Write(filepath.Join(dir, markerFile), append(b, '\n'))
}

// serverKey is the raft.db key that holds the server ID. It is used to detect a database copied from another server.
var serverKey = []byte("cube.server")

// verifyOwner checks that raft.db belongs to the given server and is consistent with the marker. In a new directory, it
// initializes both files.
func (s *store) verifyOwner(id string, m *marker) error {
	path := filepath.Join(s.dir, raftFile)
	owner, err := s.bolt.Get(serverKey)
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return corruptionError(path, err)
	}
	switch {
	case len(owner) > 0 && string(owner) != id:
		return api.Errorf(api.CodeConflict,
			"Raft log %s belongs to server %s, but this is server %s: restore the correct file, or delete %s and rejoin the cluster",
			path, owner, id, s.dir)
	case m == nil && s.hadState:
		return api.Errorf(api.CodeConflict,
			"%s contains data, but %s is missing: restore the file, or delete %s and rejoin the cluster", path,
			markerFile, s.dir)
	case m == nil:
		if err := s.bolt.Set(serverKey, []byte(id)); err != nil {
			return fmt.Errorf("failed to write server ID to %s: %w", path, err)
		}
		s.marker = marker{Format: formatVersion, ServerID: id}
		return s.marker.write(s.dir)
	case len(owner) == 0:
		return dataLossError(path, "the file was emptied or replaced", s.dir)
	}
	lastIndex, err := s.lastIndex()
	if err != nil {
		return corruptionError(path, err)
	}
	if lastIndex < m.Index {
		return dataLossError(path, fmt.Sprintf("the log ends at index %d, but this server has already applied index %d",
			lastIndex, m.Index), s.dir)
	}
	s.marker = *m
	s.recorded.Store(uint32(len(m.StateVersions)))
	return nil
}

// updateMarker rewrites the marker file if any of its values have changed.
func (s *store) updateMarker(change func(*marker)) error {
	s.markerMu.Lock()
	defer s.markerMu.Unlock()
	next := s.marker
	next.Build = thisBuild()
	change(&next)
	if reflect.DeepEqual(s.marker, next) {
		return nil
	}
	if err := next.write(s.dir); err != nil {
		return err
	}
	s.marker = next
	return nil
}

func (n *Node) markerLoop(ctx context.Context) error {
	ticker := time.NewTicker(markerInterval)
	defer ticker.Stop()
	for {
		changed := n.machine.Watch(fsm.WatchKey{Table: fsm.TableAny})
		if n.machine.Snapshot().ClusterID() != "" {
			changed = nil
		}
		if err := n.writeMarker(); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// writeMarker records the current applied index in the marker file.
func (n *Node) writeMarker() error {
	s := n.machine.Snapshot()
	if s.ClusterID() == "" {
		return nil // nothing has been committed yet
	}
	// An older build may have stored the entry that raised the version, without being able to read it.
	if err := n.store.recordStateVersions(s.FSMVersion()); err != nil && !isFull(err) {
		return err
	}
	err := n.store.updateMarker(func(m *marker) {
		m.ClusterID = s.ClusterID()
		m.Index = max(m.Index, s.Index())
		m.Recovered = n.recovered.Load()
	})
	if !isFull(err) { // These values are allowed to lag behind.
		return err
	}
	return nil
}
