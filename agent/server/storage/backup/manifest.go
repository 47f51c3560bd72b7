package backup

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/stored"
	"cube/internal/protocol/seal"
)

const maxManifest = 4 << 20 // bytes; enough for maxLayers

// manifestFormat has the changes to manifest. Its number also covers the backup's layers and the way in which its
// snapshot is sealed. Only the manifest's own name and seal can never change, so that every build can read the number.
var manifestFormat stored.Format

// manifest is the metadata file stored next to a snapshot.
type manifest struct {
	api.Backup
	// Layers are the IDs of the image layers to keep for this backup. A restore relies on the snapshot instead.
	Layers []string `json:",omitempty"`
}

// fileLabel ties a file's encrypted content to its name, so that nobody can pass off one file as another.
func fileLabel(name string) string { return "backup file " + name }

func writeManifest(ctx context.Context, store Store, m manifest, key *seal.Key) error {
	text, err := manifestFormat.Marshal(manifestFormat.Latest(), m)
	if err != nil {
		return err
	}
	file := m.Name + manifestSuffix
	if err := store.Put(ctx, file, key.Seal(fileLabel(file), text)); err != nil {
		return fmt.Errorf("failed to write the manifest: %w", err)
	}
	_, err = readManifest(ctx, store, m.Name, key) // A restore needs both files.
	return err
}

// readManifest returns an error that wraps seal.ErrWrongKey if the backup was written with another key.
func readManifest(ctx context.Context, store Store, name string, key *seal.Key) (m manifest, _ error) {
	file := name + manifestSuffix
	content, err := store.Get(ctx, file, maxManifest)
	if err == nil {
		content, err = key.Open(fileLabel(file), content)
	}
	if err == nil {
		_, err = manifestFormat.Unmarshal(content, &m)
	}
	if err != nil {
		return m, fmt.Errorf("cannot read %s: %w", file, err)
	}
	return m, nil
}

// authenticate returns the entries that belong to the given cluster, with authentic and foreign populated.
func authenticate(ctx context.Context, store Store, all []entry, state *fsm.Snapshot, key *seal.Key) []entry {
	cluster := seriesOf(state).cluster
	own := slices.DeleteFunc(slices.Clone(all), func(e entry) bool { return e.cluster != cluster })
	forEachManifest(ctx, store, own, key, func(i int, m manifest, err error) {
		own[i].authentic = err == nil
		own[i].foreign = own[i].authentic && !m.Ancestry.Equal(state.Ancestry())
	})
	return own
}
