package backup

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/seal"
)

// manifest is the metadata file stored next to a snapshot. A checksum alone is not enough: anyone with write access to
// the store could forge a snapshot that grants them administrator access. The manifest is therefore signed with the
// cluster key, which is also the recovery key and is never rotated.
type manifest struct {
	api.Backup
	Signature []byte // an empty message, sealed using the fields above as the label
	// Layers are the IDs of the image layers to keep for this backup. A restore relies on the snapshot instead.
	Layers []string `json:",omitempty"`
}

func sign(b api.Backup, key *seal.Key) manifest {
	return manifest{Backup: b, Signature: key.Seal(signedText(b), nil)}
}

// signedText lists the fields one by one, so that a new field in api.Backup doesn't invalidate existing backups.
func signedText(b api.Backup) string {
	text := fmt.Sprintf("backup manifest %q %q %q %d %d %d %d %d %d", b.Name, b.Cluster, b.SHA256, b.Index, b.Size,
		b.Verified.UnixNano(), b.Jobs, b.Nodes, b.Instances)
	for _, at := range b.Ancestry {
		text += fmt.Sprint(" ", at.UnixNano())
	}
	return text
}

func (m manifest) signedWith(key *seal.Key) bool {
	_, err := key.Open(signedText(m.Backup), m.Signature)
	return err == nil
}

// authenticate returns the entries that belong to the given cluster, with signed and foreign populated. If a manifest
// can't be read, its entry is treated as unsigned.
func authenticate(ctx context.Context, store Store, all []entry, state *fsm.Snapshot, key *seal.Key) []entry {
	cluster := seriesOf(state).cluster
	own := slices.DeleteFunc(slices.Clone(all), func(e entry) bool { return e.cluster != cluster })
	forEachManifest(ctx, store, own, func(i int, m manifest, err error) {
		own[i].signed = err == nil && m.signedWith(key)
		own[i].foreign = own[i].signed && !m.Ancestry.Equal(state.Ancestry())
	})
	return own
}
