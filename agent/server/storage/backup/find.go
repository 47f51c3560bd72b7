package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/api/brief"
	"cube/internal/lib/stall"
	"cube/internal/lib/stored"
	"cube/internal/protocol/seal"
)

// The timeouts only count time without progress, which the stores report.
const (
	listTimeout = time.Minute // Listing is interactive, so keep this short.
	// transferTimeout is long, because a disk shows no progress while it syncs a large file.
	transferTimeout = 15 * time.Minute
	parallelReads   = 8
)

func untilStalled(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return stall.WithTimeout(ctx, d, fmt.Errorf("timed out after %s without progress", brief.Duration(d)))
}

func listEntries(ctx context.Context, store Store) ([]entry, error) {
	ctx, cancel := untilStalled(ctx, listTimeout)
	defer cancel()
	files, err := store.List(ctx)
	return parseFileList(files), err
}

// listBackups returns the verified backups in the given stores that the key opens. The result's Cluster field is left
// unset.
func listBackups(ctx context.Context, targets []Target, key *seal.Key) *api.BackupList {
	out := &api.BackupList{Backups: []api.Backup{}, Errors: []api.BackupError{}}
	var stores [][]api.Backup
	for _, t := range targets {
		backups, locked, errs := readManifests(ctx, t.Store, key)
		for i := range backups {
			backups[i].To = t.To
		}
		stores = append(stores, backups)
		out.Locked += locked
		for _, err := range errs {
			out.Errors = append(out.Errors, api.BackupError{To: t.To, Message: err.Error()})
		}
	}
	out.Backups = append(out.Backups, newestFirst(stores)...)
	return out
}

// readManifests also counts the backups that need another key.
func readManifests(ctx context.Context, store Store, key *seal.Key) (found []api.Backup, locked int, failed []error) {
	ctx, cancel := untilStalled(ctx, listTimeout)
	defer cancel()
	files, err := store.List(ctx)
	if err != nil {
		return nil, 0, []error{err}
	}
	entries := slices.DeleteFunc(parseFileList(files), func(e entry) bool { return !e.verified() })
	if len(entries) == 0 && slices.ContainsFunc(files, isTooOld) {
		return nil, 0, []error{fmt.Errorf("its backups were %w", stored.ErrTooOld)}
	}
	backups, errs := make([]api.Backup, len(entries)), make([]error, len(entries))
	forEachManifest(ctx, store, entries, key, func(i int, m manifest, err error) {
		backups[i], errs[i] = m.Backup, err
	})
	opened := map[series]bool{}
	for i, err := range errs {
		if err == nil {
			found = append(found, backups[i])
			opened[entries[i].series] = true
		}
	}
	for i, err := range errs {
		// A series has one key. If a file in it seems to have another, it is damaged, and "latest" must not skip it.
		if errors.Is(err, seal.ErrWrongKey) && !opened[entries[i].series] {
			locked++
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) { // The backup may have just expired and been deleted.
			failed = append(failed, err)
		}
	}
	return found, locked, failed
}

// forEachManifest reads the manifests of the complete entries, and calls found concurrently with each entry's position.
func forEachManifest(ctx context.Context, store Store, entries []entry, key *seal.Key,
	found func(int, manifest, error)) {
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for i, e := range entries {
		if e.verified() {
			g.Go(func() error {
				m, err := readManifest(ctx, store, e.name, key)
				found(i, m, err)
				return nil
			})
		}
	}
	_ = g.Wait() // Errors are passed to the callback.
}
