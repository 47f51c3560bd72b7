package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"cube/agent/server/snapshots"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/seal"
)

const (
	// sizeSlack is the number of bytes to read beyond a file's expected size, so that an oversized file gets a more
	// specific error.
	sizeSlack   = 16 << 20
	maxManifest = 4 << 20 // enough for maxLayers
)

// write stores a snapshot, reads it back, restores it into an empty state machine, and then stores its manifest.
func write(ctx context.Context, store Store, name string, s *fsm.Snapshot, layers []string,
	key *seal.Key) (api.Backup, error) {
	var content bytes.Buffer
	if err := s.Persist(&content); err != nil {
		return api.Backup{}, err
	}
	b := summarize(s)
	b.Name = name
	b.Size = int64(content.Len())
	b.SHA256 = digest(content.Bytes())
	if err := store.Put(ctx, name+snapshotSuffix, content.Bytes()); err != nil {
		return b, fmt.Errorf("failed to write the backup: %w", err)
	}
	err := verify(ctx, store, b, summarize(s))
	if err == nil {
		b.Verified = time.Now().UTC()
		m := sign(b, key)
		m.Layers = layers
		err = writeManifest(ctx, store, m)
	}
	if err != nil {
		// Clean up so that retries don't accumulate files. If this fails, the next successful backup deletes them.
		_ = store.Delete(ctx, name+manifestSuffix)
		_ = store.Delete(ctx, name+snapshotSuffix)
	}
	return b, err
}

func verify(ctx context.Context, store Store, b, want api.Backup) error {
	content, err := readSnapshot(ctx, store, b)
	if err != nil {
		return fmt.Errorf("cannot verify the backup: %w", err)
	}
	m := fsm.New()
	if err := m.Restore(bytes.NewReader(content)); err != nil {
		return fmt.Errorf("cannot verify the backup: %w", err)
	}
	if got := summarize(m.Snapshot()); !reflect.DeepEqual(got, want) {
		return fmt.Errorf("cannot verify the backup: the restored state is %+v instead of %+v", got, want)
	}
	return nil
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

// readSnapshot returns a backup's snapshot after verifying its integrity.
func readSnapshot(ctx context.Context, store Store, b api.Backup) ([]byte, error) {
	content, err := store.Get(ctx, b.Name+snapshotSuffix, b.Size+sizeSlack)
	switch {
	case err != nil:
		return nil, fmt.Errorf("failed to read the file: %w", err)
	case digest(content) == b.SHA256:
		return content, nil
	case len(content) == 0:
		return nil, errors.New("the file is empty")
	}
	switch h, err := fsm.Inspect(bytes.NewReader(content)); {
	case err == nil && h.ClusterID != b.Cluster:
		return nil, fmt.Errorf("the file belongs to another cluster (%.8s instead of %.8s)", h.ClusterID, b.Cluster)
	case err != nil && int64(len(content)) < b.Size:
		return nil, fmt.Errorf("the file is incomplete (%d of %d bytes)", len(content), b.Size)
	}
	return nil, errors.New("the file has changed since it was written")
}

func writeManifest(ctx context.Context, store Store, b manifest) error {
	text, _ := json.MarshalIndent(b, "", "  ") // never fails
	if err := store.Put(ctx, b.Name+manifestSuffix, append(text, '\n')); err != nil {
		return fmt.Errorf("failed to write the manifest: %w", err)
	}
	_, err := readManifest(ctx, store, b.Name) // A restore needs both files.
	return err
}

func readManifest(ctx context.Context, store Store, name string) (b manifest, _ error) {
	text, err := store.Get(ctx, name+manifestSuffix, maxManifest)
	if err != nil {
		return b, fmt.Errorf("cannot read %s: %w", name+manifestSuffix, err)
	}
	if json.Unmarshal(text, &b) != nil || b.Name != name || b.Size <= 0 || b.Size > snapshots.MaxSize {
		return b, fmt.Errorf("%s is damaged", name+manifestSuffix)
	}
	return b, nil
}

func digest(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }
