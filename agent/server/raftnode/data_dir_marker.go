package raftnode

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"cube/api"
	"cube/fsm"
	"cube/internal/atomicfile"
)

// formatVersion is the current format of the data directory. This binary can also read older formats.
const formatVersion = 1

const (
	markerFile = "marker.json"
	lockFile   = "lock"
	raftFile   = "raft.db"
)

// marker records which server owns a data directory and how far it has applied the log. It is written after raft.db is
// created, so a marker without a usable raft.db indicates data loss.
type marker struct {
	Format    int
	ServerID  string
	ClusterID string // "" until the first entry is applied
	Index     uint64 // lower bound on the last index in raft.db or a snapshot
	Rules     uint16 `json:",omitempty"` // highest rules version that this server has applied
	Recovered bool   `json:",omitempty"` // see Node.Recovered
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
			"%s is corrupt (%w): restore the data directory from a backup, or delete it and rejoin the cluster",
			path, err)
	}
	if m.Format > formatVersion {
		return nil, api.Errorf(api.CodeIncompatible,
			"%s was written by a newer version of Cube (format %d, but this version supports %d): upgrade Cube",
			dir, m.Format, formatVersion)
	}
	if m.Rules > fsm.RulesVersion {
		return nil, api.Errorf(api.CodeIncompatible,
			"%s was written by a newer version of Cube (rules %d, but this version supports %d): use that version",
			dir, m.Rules, fsm.RulesVersion)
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
