package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"

	"github.com/hashicorp/raft"

	"cube/api"
	"cube/fsm"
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

// checkStateVersions returns an error if this build might replay the log differently than the builds that wrote it.
func (m *marker) checkStateVersions(dir string) error {
	refuse := func(writer, reason, build string) error {
		return api.Errorf(api.CodeIncompatible,
			`%s was written by %s of Cube (%s). Nothing was changed. Install %s again. To move to this build, then follow "Go back" on the page "Upgrade Cube" in the documentation`,
			dir, writer, reason, build)
	}
	if m.Format < formatWithStateVersions {
		return refuse("an older build", "it recorded no state version", "that build")
	}
	for i, recorded := range m.StateVersions {
		fsmVersion := uint16(i + 1)
		if fsm.Compatible(recorded, fsmVersion) {
			continue
		}
		writer := "an incompatible build"
		if fsmVersion > fsm.LatestVersion {
			writer = "a newer version"
		}
		reason := fmt.Sprintf("state version %s, but this build supports %s", recorded, fsm.StateVersions())
		return refuse(writer, reason, m.Build)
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

// snapshotHeadSize covers a snapshot's first section, which has a few hundred bytes, and some 30 more for each restore.
const snapshotHeadSize = 256 << 10

type recordingSink struct {
	raft.SnapshotSink
	record func(fsmVersion uint16) error
	head   []byte
}

func (s *recordingSink) Write(p []byte) (int, error) {
	s.head = append(s.head, p[:min(len(p), snapshotHeadSize-len(s.head))]...)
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
