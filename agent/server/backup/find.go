package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
)

const (
	listTimeout = time.Minute // Someone is waiting for the list.
	// transferTimeout limits a backup or a download. It allows the largest supported state to be written and read at
	// 1 MB per second.
	transferTimeout = 15 * time.Minute
	parallelReads   = 8
)

func withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, d, fmt.Errorf("timed out after %s", api.Brief(d)))
}

func listEntries(ctx context.Context, store Store) ([]entry, error) {
	ctx, cancel := withTimeout(ctx, listTimeout)
	defer cancel()
	files, err := store.List(ctx)
	return parseFileList(files), err
}

// List returns the verified backups of all clusters in the given stores. It doesn't set the Cluster field of the list.
func List(ctx context.Context, targets []Target) *api.BackupList {
	out := &api.BackupList{Backups: []api.Backup{}, Errors: []api.BackupError{}}
	for _, t := range targets {
		backups, errs := readManifests(ctx, t.Store)
		for _, b := range backups {
			b.To = t.To
			out.Backups = append(out.Backups, b)
		}
		for _, err := range errs {
			out.Errors = append(out.Errors, api.BackupError{To: t.To, Message: err.Error()})
		}
	}
	slices.SortStableFunc(out.Backups, func(a, b api.Backup) int { return strings.Compare(b.Name, a.Name) })
	return out
}

func readManifests(ctx context.Context, store Store) (found []api.Backup, failed []error) {
	ctx, cancel := withTimeout(ctx, listTimeout)
	defer cancel()
	entries, err := listEntries(ctx, store)
	if err != nil {
		return nil, []error{err}
	}
	entries = slices.DeleteFunc(entries, func(e entry) bool { return !e.verified() })
	backups, errs := make([]api.Backup, len(entries)), make([]error, len(entries))
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for i, e := range entries {
		g.Go(func() error {
			backups[i], errs[i] = readManifest(ctx, store, e.name)
			return nil
		})
	}
	_ = g.Wait() // The errors are in errs.
	for i, err := range errs {
		if err == nil {
			found = append(found, backups[i])
		} else if !errors.Is(err, fs.ErrNotExist) { // Retention may have just deleted the backup.
			failed = append(failed, err)
		}
	}
	return found, failed
}

// Fetch returns the snapshot of the named backup from the first store that has an intact copy. The error is an
// *api.Error.
func Fetch(ctx context.Context, targets []Target, name string) ([]byte, error) {
	name = strings.TrimSuffix(name, snapshotSuffix)
	notFound := api.Errorf(api.CodeNotFound, "backup %.80q not found: see 'cube operator backup list'", name)
	if len(parseFileList([]string{name + snapshotSuffix})) == 0 {
		return nil, notFound // This also keeps the name from being used as a path.
	}
	var failures []string
	for _, t := range targets {
		content, err := fetchFrom(ctx, t.Store, name)
		if err == nil {
			return content, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			failures = append(failures, t.To+": "+err.Error())
		}
	}
	if len(failures) == 0 {
		return nil, notFound
	}
	return nil, api.Errorf(api.CodeInvalid, "%s. Nothing was changed. To find another backup, run "+
		"'cube operator backup list'", strings.Join(failures, "; "))
}

func fetchFrom(ctx context.Context, store Store, name string) ([]byte, error) {
	ctx, cancel := withTimeout(ctx, transferTimeout)
	defer cancel()
	b, err := readManifest(ctx, store, name)
	if err != nil {
		return nil, err
	}
	return readSnapshot(ctx, store, b)
}
