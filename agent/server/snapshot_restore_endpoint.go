package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/backup"
	"cube/api"
	"cube/fsm"
)

const (
	// maxSnapshot is the largest snapshot that RestoreSnapshot accepts.
	maxSnapshot = backup.MaxSize
	// maxSkippedEpochs is kept small because a short ID lookup has to try every epoch.
	maxSkippedEpochs = 4093
	// restoreTimeout is the timeout for restoring a snapshot into Raft.
	restoreTimeout = time.Minute
)

// RestoreSnapshot implements api.Operator.
func (s *Server) RestoreSnapshot(ctx context.Context, r io.Reader, o api.RestoreOptions, w api.WriteMeta) error {
	return s.restore(ctx, snapshotOrigin{}, r, o, w)
}

// RestoredCluster returns the cluster's ID if its state has ever been restored from a snapshot or recovered after
// a loss of quorum, and "" otherwise.
func (s *Server) RestoredCluster() string {
	if snapshot := s.machine.Snapshot(); snapshot.Epoch() > 0 {
		return snapshot.ClusterID()
	}
	return ""
}

// snapshotOrigin describes the source of a snapshot. It is the zero value for uploaded files, which are trusted.
type snapshotOrigin struct {
	backup   string // the name of the backup, for the audit log
	unsigned bool   // the backup isn't signed with this cluster's key or the given recovery key
}

// restore replaces the state with the snapshot in r.
func (s *Server) restore(ctx context.Context, from snapshotOrigin, r io.Reader, o api.RestoreOptions,
	w api.WriteMeta) (err error) {
	t, err := s.currentLeadership()
	if err != nil {
		return err
	}
	if err := s.checkWrite(w); err != nil {
		return err
	}
	f, err := s.createTempFile("restore")
	if err != nil {
		return err
	}
	defer f.Close()
	header, err := receive(f, r)
	if err != nil {
		return err
	}
	w = about(w, from.backup, auditFields("cluster", header.ClusterID, "index", header.Index))
	if err := s.recordChange(ctx, w.Audit); err != nil {
		return err
	}
	defer func() { s.recordFailure(ctx, w.Audit, err) }() // runs after requests have resumed
	resume, err := s.proposer.pauseRequests()
	if err != nil {
		return err
	}
	defer resume()
	meta, err := s.raiseEpoch(f, from, o, w.Who)
	if api.CodeOf(err) == api.CodeConflict {
		return err // the CLI turns this error into a confirmation prompt
	}
	if err != nil {
		return fmt.Errorf("failed to restore snapshot: %w. Nothing was changed", err)
	}
	if err := s.requireFSMVersion(ctx, header.FSMVersion); err != nil {
		return fmt.Errorf("the snapshot requires a newer FSM version on all servers: %w. Nothing was changed", err)
	}
	if err := s.node.Restore(meta, f, restoreTimeout); err != nil {
		return fmt.Errorf("failed to restore snapshot: %w", raftError(err))
	}
	t.restart() // discard anything the loops cached from the old state
	s.logger.Warn("restored a snapshot", "cluster", header.ClusterID, "snapshot_index", header.Index,
		"who", w.Who)
	return nil
}

// raiseEpoch rewrites the snapshot in f with a new epoch. This happens before the snapshot is passed to Raft so that
// the state and the epoch change atomically. Otherwise, a leader crash between the two steps could cause IDs to be
// reused. raiseEpoch also validates the snapshot, because Raft panics if a restore fails.
func (s *Server) raiseEpoch(f *os.File, from snapshotOrigin, o api.RestoreOptions,
	who string) (*raft.SnapshotMeta, error) {
	m := fsm.New()
	if err := m.Restore(f); err != nil {
		return nil, err
	}
	now := s.machine.Snapshot()
	index := max(m.Snapshot().Index(), now.Index()) + 1
	trust, clusterKey, err := s.trustAfterRestore(m.Snapshot(), o)
	if err == nil && from.unsigned {
		err = checkUnsigned(m.Snapshot(), clusterKey)
	}
	if err == nil {
		err = checkCiphertexts(m.Snapshot(), clusterKey)
	}
	if err != nil {
		return nil, err
	}
	audit := now.AuditTail() // keep the current chain, which must match the servers' audit files
	raise := &fsm.RaiseEpoch{Above: now.Epoch(), Trust: trust, Audit: &audit}
	raise.Grants = grantsAfterRestore(now, m.Snapshot())
	raise.Tokens = new(tokensAfterRestore(now, m.Snapshot()))
	if now.ClusterID() == m.Snapshot().ClusterID() {
		raise.Bindings = now.AllVolumeBindings()
	} else {
		// Other servers may have restored this snapshot before, and the nodes would remember the epoch from that
		// restore. Skip an arbitrary number of epochs to make reuse very unlikely.
		raise.Above = max(raise.Above, m.Snapshot().Epoch()) + uint32(time.Now().Unix()%maxSkippedEpochs)
	}
	c := &fsm.Command{At: s.proposer.clock.now(), Who: who, Why: "snapshot restore", Body: raise}
	if err := m.Apply(index, c).Err; err != nil {
		return nil, err
	}
	if err := errors.Join(rewind(f), f.Truncate(0), m.Snapshot().Persist(f)); err != nil {
		return nil, err
	}
	size, err := f.Seek(0, io.SeekCurrent)
	return &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: index, Size: size}, errors.Join(err, rewind(f))
}

// receive validates a snapshot while writing it to f and returns the snapshot header. It stops at the first error to
// avoid wasting time and disk space on invalid data.
func receive(f *os.File, r io.Reader) (fsm.Header, error) {
	in := &snapshotReader{from: r, to: f}
	header, err := fsm.Inspect(in)
	switch {
	case in.size > maxSnapshot:
		return header, api.Errorf(api.CodeTooLarge, "the snapshot is larger than %d bytes. Nothing was changed",
			int64(maxSnapshot))
	case in.err != nil:
		return header, api.Errorf(api.CodeUnavailable, "failed to receive snapshot: %w. Nothing was changed",
			in.err)
	case err != nil:
		return header, fmt.Errorf("failed to restore snapshot: %w. Nothing was changed", err)
	}
	if err := rewind(f); err != nil {
		return header, fmt.Errorf("failed to read snapshot: %w", err)
	}
	return header, nil
}

// snapshotReader is like io.TeeReader, but fails after maxSnapshot bytes and records I/O errors.
type snapshotReader struct {
	from io.Reader
	to   io.Writer
	size int64
	err  error // read or write error
}

func (in *snapshotReader) Read(p []byte) (int, error) {
	n, err := in.from.Read(p)
	if in.size += int64(n); in.size > maxSnapshot {
		err = errors.New("too large")
	} else if _, e := in.to.Write(p[:n]); e != nil {
		err = e
	}
	if err != nil && !errors.Is(err, io.EOF) {
		in.err = err
	}
	return n, err
}
