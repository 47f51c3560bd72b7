package backup

import (
	"context"
	"fmt"
)

// expired returns the files to delete once a new backup has been verified, given the backups that existed before it.
// These are the oldest backups of the series and any files left over from failed attempts. Backups that aren't
// authentic don't count toward the keep limit and are never deleted, because they may only be temporarily unreadable.
func expired(before []entry, s series, keep int) (files []string) {
	kept := 1 // the new backup
	for _, e := range before {
		if e.series != s || e.foreign {
			continue
		}
		if e.verified() && !e.authentic {
			continue
		}
		if e.verified() && kept < keep {
			kept++
		} else {
			files = append(files, e.files...) // The manifest sorts first, so it is deleted before the snapshot.
		}
	}
	return files
}

func deleteFiles(ctx context.Context, store Store, files []string) error {
	ctx, cancel := untilStalled(ctx, transferTimeout)
	defer cancel()
	for _, file := range files {
		if err := store.Delete(ctx, file); err != nil {
			return fmt.Errorf("created a new backup, but failed to delete %s: %w", file, err)
		}
	}
	return nil
}
