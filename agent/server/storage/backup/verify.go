package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

// sizeSlack is the number of bytes to read beyond a file's expected size, so that an oversized file gets a more
// specific error.
const sizeSlack = 16 << 20

// write stores a snapshot, reads it back, restores it into an empty state machine, and then stores its manifest.
func write(ctx context.Context, store Store, name string, s *fsm.Snapshot, layers []string,
	key *seal.Key) (api.Backup, error) {
	var content bytes.Buffer
	if err := s.Persist(&content); err != nil {
		return api.Backup{}, err
	}
	b := summarize(s)
	b.Name = name
	b.Size = int64(content.Len()) + seal.Overhead
	file := name + snapshotSuffix
	if err := store.Put(ctx, file, key.Seal(fileLabel(file), content.Bytes())); err != nil {
		return b, fmt.Errorf("failed to write the backup: %w", err)
	}
	err := verify(ctx, store, b, summarize(s), key)
	if err == nil {
		b.Verified = time.Now().UTC()
		err = writeManifest(ctx, store, manifest{Backup: b, Layers: layers}, key)
	}
	if err != nil {
		// Clean up so that retries don't accumulate files. If this fails, the next successful backup deletes them.
		_ = store.Delete(ctx, name+manifestSuffix)
		_ = store.Delete(ctx, file)
	}
	return b, err
}

func verify(ctx context.Context, store Store, b, want api.Backup, key *seal.Key) error {
	state, err := readState(ctx, store, b, key)
	if err != nil {
		return fmt.Errorf("cannot verify the backup: %w", err)
	}
	if got := summarize(state); !reflect.DeepEqual(got, want) {
		return fmt.Errorf("cannot verify the backup: the restored state is %+v instead of %+v", got, want)
	}
	return nil
}

func readState(ctx context.Context, store Store, b api.Backup, key *seal.Key) (*fsm.Snapshot, error) {
	content, err := readSnapshot(ctx, store, b, key)
	if err != nil {
		return nil, err
	}
	m := fsm.New()
	if err := m.Restore(bytes.NewReader(content)); err != nil {
		return nil, err
	}
	return m.Snapshot(), nil
}

// summarize returns the fields of a backup that describe the state.
func summarize(s *fsm.Snapshot) api.Backup {
	b := api.Backup{Cluster: s.ClusterID(), Ancestry: s.Ancestry(), Index: s.Index()}
	for range s.Jobs() {
		b.Jobs++
	}
	for n := range s.Nodes() {
		_, live, _ := s.NodeHeld(n.ID)
		b.Nodes++
		b.Instances += live
	}
	return b
}

// readSnapshot returns a backup's decrypted snapshot.
func readSnapshot(ctx context.Context, store Store, b api.Backup, key *seal.Key) ([]byte, error) {
	file := b.Name + snapshotSuffix
	sealed, err := store.Get(ctx, file, b.Size+sizeSlack)
	if err != nil {
		return nil, fmt.Errorf("failed to read the file: %w", err)
	}
	if int64(len(sealed)) < b.Size {
		return nil, fmt.Errorf("the file is incomplete (%d of %d bytes)", len(sealed), b.Size)
	}
	content, err := key.Open(fileLabel(file), sealed)
	if err != nil {
		return nil, errors.New("the file has changed since it was written")
	}
	return content, nil
}

func digest(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }
