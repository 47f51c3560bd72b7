package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"cube/api"
	"cube/internal/lib/stored"
	"cube/internal/protocol/seal"
)

// fetch returns the snapshot of the named backup from the first store that has an intact copy. The error is an
// *api.Error.
func fetch(ctx context.Context, targets []Target, name string, key *seal.Key) ([]byte, error) {
	notFound := api.Errorf(api.CodeNotFound, "backup %.80q not found: see 'cube operator backup list'", name)
	if len(parseFileList([]string{name + snapshotSuffix})) == 0 {
		return nil, notFound // This check also prevents path traversal.
	}
	var failures []string
	locked := false
	for _, t := range targets {
		content, err := fetchFrom(ctx, t.Store, name, key)
		if err == nil {
			return content, nil
		}
		if errors.Is(err, seal.ErrWrongKey) {
			locked = true
		} else if !errors.Is(err, fs.ErrNotExist) {
			failures = append(failures, t.To+": "+err.Error())
		}
	}
	if len(failures) > 0 {
		return nil, api.Errorf(api.CodeInvalid, "%s. Nothing was changed. To find another backup, run 'cube operator backup list'", strings.Join(failures, "; "))
	}
	if locked {
		return nil, api.Errorf(api.CodeInvalid, "the backup is encrypted with another key: use -recovery-key with the key of the cluster that wrote it")
	}
	return nil, notFound
}

func fetchFrom(ctx context.Context, store Store, name string, key *seal.Key) ([]byte, error) {
	ctx, cancel := untilStalled(ctx, transferTimeout)
	defer cancel()
	m, err := readManifest(ctx, store, name, key)
	if errors.Is(err, fs.ErrNotExist) {
		if _, missing := store.Size(ctx, name+tooOldSuffix); missing == nil {
			return nil, fmt.Errorf("the backup was %w", stored.ErrTooOld)
		}
	}
	if err != nil {
		return nil, err
	}
	return readSnapshot(ctx, store, m.Backup, key)
}
