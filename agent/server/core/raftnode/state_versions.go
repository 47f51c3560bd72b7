package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"

	"github.com/hashicorp/raft"

	"cube/fsm"
	"cube/internal/lib/stored"
	"cube/internal/lib/version"
)

// CheckMarker returns an error if the marker in dir is corrupt, or says that this build must not use the directory. It
// only reads, so the server may be running. A marker that is missing or unreadable is left for Open to explain.
func CheckMarker(dir string) error {
	_, err := readMarker(dir)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil
	}
	return err
}

// incompatibility returns why this build might replay the log differently than the builds that wrote it, or nil.
func (m *marker) incompatibility() error {
	if m.Format > formatVersion {
		return stored.Newer(m.Format, formatVersion)
	}
	if m.Format < formatVersion {
		return stored.ErrTooOld
	}
	for i, recorded := range m.StateVersions {
		fsmVersion := uint16(i + 1)
		if fsm.Compatible(recorded, fsmVersion) {
			continue
		}
		writer := stored.ErrOtherBuild
		if fsmVersion == 1 {
			writer = stored.ErrTooOld
		} else if len(m.StateVersions) > int(fsm.LatestVersion) {
			writer = stored.ErrNewer
		}
		return fmt.Errorf("%w (state version %s, but this build supports %s)", writer, recorded, fsm.StateVersions())
	}
	return nil
}

// thisBuild names this build in the terms of 'cube version'.
func thisBuild() string {
	if commit := version.BuiltFrom().Commit; commit != "" {
		return fmt.Sprintf("Cube %s (commit %.8s)", version.Number, commit)
	}
	return "Cube " + version.Number
}

// recordStateVersions adds the state versions up to the given FSM version to the marker. It must succeed before data
// that needs them is stored, so that no crash can leave such data behind without the record.
func (s *store) recordStateVersions(fsmVersion uint16) error {
	if uint32(fsmVersion) <= s.recorded.Load() {
		return nil
	}
	err := s.updateMarker(func(m *marker) {
		for v := uint16(len(m.StateVersions)) + 1; v <= fsmVersion; v++ {
			m.StateVersions = append(m.StateVersions, fsm.StateVersion(v))
		}
	})
	if err == nil {
		s.recorded.Store(uint32(fsmVersion))
	}
	return err
}

// appendLogs writes entries to raft.db, after recording the state versions that they need.
func (s *store) appendLogs(logs []*raft.Log) error {
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		if err := s.recordStateVersions(fsm.VersionOfEntry(l.Data)); err != nil {
			return err
		}
	}
	return s.bolt.StoreLogs(logs)
}

// recordingSnapshots records the state version of each snapshot. A server that gets a snapshot from the leader or from
// a backup never sees the entry that raised the FSM version.
type recordingSnapshots struct {
	raft.SnapshotStore
	record func(fsmVersion uint16) error
}

// Create implements raft.SnapshotStore.
func (s recordingSnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	configurationIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(v, index, term, c, configurationIndex, transport)
	if err != nil {
		return nil, err
	}
	return &recordingSink{SnapshotSink: sink, record: s.record}, nil
}

type recordingSink struct {
	raft.SnapshotSink
	record func(fsmVersion uint16) error
	head   []byte
}

func (s *recordingSink) Write(p []byte) (int, error) {
	s.head = append(s.head, p[:min(len(p), fsm.SnapshotHeadSize-len(s.head))]...)
	return s.SnapshotSink.Write(p)
}

// Close keeps the snapshot only if its state version has been recorded.
func (s *recordingSink) Close() error {
	fsmVersion, err := fsm.VersionOfSnapshot(bytes.NewReader(s.head))
	if err == nil {
		err = s.record(fsmVersion)
	}
	if err != nil {
		return errors.Join(err, s.Cancel())
	}
	return s.SnapshotSink.Close()
}
