package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/agent/server/network/certificates"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// MaxSize is the size of the largest snapshot that can be restored, in bytes. It is ten times what the largest
// supported cluster needs.
const MaxSize = 4 << 30

// maxSkippedEpochs is kept small because a short ID lookup has to try every epoch.
const maxSkippedEpochs = 4093

// RestoreSnapshot implements api.Snapshots.
func (s *Service) RestoreSnapshot(ctx context.Context, r io.Reader, o api.RestoreOptions, w api.WriteMeta) error {
	return s.Restore(ctx, "", r, o, w)
}

// Restore replaces the state with the snapshot in r. backup is its name in a store, for the audit log, or empty.
func (s *Service) Restore(ctx context.Context, backup string, r io.Reader, o api.RestoreOptions,
	w api.WriteMeta) (err error) {
	t, err := s.replica.CurrentLeadership()
	if err != nil {
		return err
	}
	if err := s.replica.CheckWrite(w); err != nil {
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
	w = auditlog.About(w, backup, auditlog.Fields("cluster", header.ClusterID, "index", header.Index))
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return err
	}
	defer func() { s.audit.RecordFailure(ctx, w.Audit, err) }() // runs after requests have resumed
	resume, err := s.replica.PauseRequests()
	if err != nil {
		return err
	}
	defer resume()
	if err := s.CheckEmpty(header.ClusterID); err != nil {
		return err
	}
	meta, err := s.raiseEpoch(f, o, w)
	if api.CodeOf(err) == api.CodeConflict {
		return err // This asks the user for the key.
	}
	if err != nil {
		return fmt.Errorf("failed to restore snapshot: %w. Nothing was changed", err)
	}
	if err := s.peers.RequireFSMVersion(ctx, header.FSMVersion); err != nil {
		return fmt.Errorf("the snapshot requires a newer FSM version on all servers: %w. Nothing was changed", err)
	}
	// A timeout wouldn't interrupt Raft. It would only make it report a slow restore as failed afterward.
	if err := s.replica.Raft().Restore(meta, f, 0); err != nil {
		return fmt.Errorf("failed to restore snapshot: %w", replica.RaftError(err))
	}
	t.Restart() // discard anything the loops cached from the old state
	s.logger.Warn("restored a snapshot", "cluster", header.ClusterID, "snapshot_index", header.Index,
		"who", w.Who)
	return nil
}

// CheckEmpty returns an error if a snapshot of the given cluster, which may be unknown, would replace a state in use.
// A restored state that is still on hold may be replaced, because the user may have restored the wrong snapshot.
func (s *Service) CheckEmpty(cluster string) error {
	now := s.replica.Snapshot()
	if now.Held() {
		return nil
	}
	used := len(slices.Collect(now.Jobs()))+len(slices.Collect(now.Secrets())) > 0
	if used || now.ClusterID() == cluster {
		return api.Errorf(api.CodeInvalid, "this cluster is in use, and a backup can only be restored on new servers without jobs or secrets. To undo a change, see 'cube task revert -h'. To start over, see 'cube operator backup restore -h'")
	}
	return nil
}

// raiseEpoch rewrites the snapshot in f with a new epoch. This happens before the snapshot is passed to Raft so that
// the state and the epoch change atomically. Otherwise, a leader crash between the two steps could cause IDs to be
// reused. raiseEpoch also validates the snapshot, because Raft panics if a restore fails.
func (s *Service) raiseEpoch(f *os.File, o api.RestoreOptions, w api.WriteMeta) (*raft.SnapshotMeta, error) {
	m := fsm.New()
	if err := m.Restore(f); err != nil {
		return nil, err
	}
	now := s.replica.Snapshot()
	index := max(m.Snapshot().Index(), now.Index()) + 1
	if m.FSMVersion() < now.FSMVersion() { // An older snapshot must not take the cluster back to its rules.
		raise := &fsm.Command{At: s.replica.Now(), Body: &fsm.RaiseFSMVersion{Version: now.FSMVersion()}}
		if err := m.Apply(index, raise).Err; err != nil {
			return nil, err
		}
		index++
	}
	trust, clusterKey, err := s.trustAfterRestore(m.Snapshot(), o)
	if err == nil {
		err = checkCiphertexts(m.Snapshot(), clusterKey)
	}
	if err != nil {
		return nil, err
	}
	audit := now.AuditTail() // keep the current chain, which must match the servers' audit files
	raise := &fsm.RaiseEpoch{Above: now.Epoch(), Trust: trust, Audit: &audit,
		Stores: s.storesAfterRestore(m.Snapshot(), o.Stores, clusterKey)}
	raise.Tokens = new(s.tokensAfterRestore(m.Snapshot()))
	// Other servers may have restored this snapshot before, and the nodes would remember the epoch from that
	// restore. Skip an arbitrary number of epochs to make reuse very unlikely.
	raise.Above = max(raise.Above, m.Snapshot().Epoch()) + uint32(time.Now().Unix()%maxSkippedEpochs)
	c := &fsm.Command{At: s.replica.Now(), Who: w.Who, Why: "snapshot restore", Body: raise}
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
	case in.size > MaxSize:
		return header, api.Errorf(api.CodeTooLarge, "the snapshot is larger than %d bytes. Nothing was changed",
			int64(MaxSize))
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

// snapshotReader is like io.TeeReader, but fails after MaxSize bytes and records I/O errors.
type snapshotReader struct {
	from io.Reader
	to   io.Writer
	size int64
	err  error // read or write error
}

func (in *snapshotReader) Read(p []byte) (int, error) {
	n, err := in.from.Read(p)
	in.size += int64(n)
	if in.size > MaxSize {
		err = errors.New("too large")
	} else if _, e := in.to.Write(p[:n]); e != nil {
		err = e
	}
	if err != nil && !errors.Is(err, io.EOF) {
		in.err = err
	}
	return n, err
}

// tokensAfterRestore returns the snapshot's tokens, except for invitations and browser tokens. Since the snapshot was
// taken, the invitations may have been used and the users may have signed out.
func (s *Service) tokensAfterRestore(saved *fsm.Snapshot) []fsm.StoredToken {
	return slices.DeleteFunc(saved.Tokens(s.replica.Time()), func(t fsm.StoredToken) bool {
		return t.Kind == api.TokenInvitation || t.ForBrowser()
	})
}

// storesAfterRestore returns the snapshot's stores with the keys that work now, which may be newer than the snapshot.
// It also adds the stores that the restore was given, because the volumes' backups are there too. If none were given,
// it uses the stores in the current settings. While the cluster is on hold, those settings may come from a wrong
// snapshot, so they only update keys and add no stores.
func (s *Service) storesAfterRestore(saved *fsm.Snapshot, given []api.BackupStore, key *seal.Key) []api.BackupStore {
	now := s.replica.Snapshot()
	mayAdd := len(given) > 0 || !now.Held()
	if len(given) == 0 {
		given = s.keyring.Settings(now).Backups
	}
	stores := slices.Clone(saved.Settings().Backups)
	for _, b := range keyring.SealSettings(key, &api.Settings{Backups: given}).Backups {
		i := slices.IndexFunc(stores, func(o api.BackupStore) bool { return o.To == b.To })
		secretLost := b.AccessKeyID != "" && b.SecretAccessKey == ""
		if secretLost {
			continue
		}
		switch {
		case i >= 0:
			b.Every, b.Keep = stores[i].Every, stores[i].Keep
			stores[i] = b
		case mayAdd:
			stores = append(stores, b)
		}
	}
	return stores
}

// checkCiphertexts rejects a snapshot in which encrypted values were modified or swapped. The checksum has already
// ruled out accidental corruption. Values encrypted with a different key are accepted, since they indicate a lost key
// rather than tampering.
func checkCiphertexts(saved *fsm.Snapshot, key *seal.Key) error {
	damaged := certificates.Damaged(saved, key)
	for c := range saved.Secrets() {
		for _, v := range c.Versions {
			if _, err := key.Open(keyring.SecretLabel+c.Name, v.Sealed); errors.Is(err, seal.ErrDamaged) {
				damaged = append(damaged, fmt.Sprintf("secret %q version %d", c.Name, v.Version))
			}
		}
	}
	for current := range saved.Jobs() {
		for _, j := range saved.Versions(current.Name) {
			j.ReplaceSensitive(func(location, text string) string {
				if _, err := keyring.OpenSensitive(key, location, text); errors.Is(err, seal.ErrDamaged) {
					damaged = append(damaged, fmt.Sprintf("%s in job version %d", location, j.Version))
				}
				return ""
			})
		}
	}
	if len(damaged) > 0 {
		return api.Errorf(api.CodeInvalid, "the snapshot was modified after it was saved: cannot decrypt %s",
			brief.List(damaged, 5))
	}
	return nil
}
