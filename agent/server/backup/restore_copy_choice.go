package backup

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"cube/api"
	"cube/internal/lib/seal"
)

// Fetch returns the snapshot of the named backup from the first store that has an intact copy signed with one of the
// keys, and that key. If there is none, it returns the first intact copy and no key. Anyone with access to the store
// may have written such a copy. The error is an *api.Error.
func Fetch(ctx context.Context, targets []Target, name string, keys []*seal.Key) ([]byte, *seal.Key, error) {
	name = strings.TrimSuffix(name, snapshotSuffix)
	notFound := api.Errorf(api.CodeNotFound, "backup %.80q not found: see 'cube operator backup list'", name)
	if len(parseFileList([]string{name + snapshotSuffix})) == 0 {
		return nil, nil, notFound // This check also prevents path traversal.
	}
	var failures []string
	var unsigned []byte
	for _, t := range targets {
		m, content, err := fetchFrom(ctx, t.Store, name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			failures = append(failures, t.To+": "+err.Error())
		case slices.ContainsFunc(keys, m.signedWith):
			return content, keys[slices.IndexFunc(keys, m.signedWith)], nil
		case unsigned == nil:
			unsigned = content
		}
	}
	if unsigned != nil {
		return unsigned, nil, nil
	}
	if len(failures) == 0 {
		return nil, nil, notFound
	}
	return nil, nil, api.Errorf(api.CodeInvalid, "%s. Nothing was changed. To find another backup, run 'cube operator backup list'", strings.Join(failures, "; "))
}

func fetchFrom(ctx context.Context, store Store, name string) (manifest, []byte, error) {
	ctx, cancel := untilStalled(ctx, transferTimeout)
	defer cancel()
	m, err := readManifest(ctx, store, name)
	if err != nil {
		return m, nil, err
	}
	content, err := readSnapshot(ctx, store, m.Backup)
	return m, content, err
}
