package backup

import (
	"context"
	"fmt"
)

// expired returns the files to delete once a new backup has been verified, given the backups that existed before it.
// These are the oldest backups of the series and whatever its failed attempts have left behind. A backup that
// isn't signed doesn't count toward keep. It isn't deleted either, because its manifest may only be unreadable for now.
func expired(before []entry, s series, keep int) (files []string) {
	kept := 1 // the new backup
	for _, e := range before {
		switch {
		case e.series != s, e.verified() && !e.signed:
		case e.verified() && kept < keep:
			kept++
		default:
			files = append(files, e.files...) // The manifest sorts first, so the backup stops counting first.
		}
	}
	return files
}

func deleteFiles(ctx context.Context, store Store, files []string) error {
	for _, file := range files {
		if err := store.Delete(ctx, file); err != nil {
			return fmt.Errorf("the new backup is verified, but deleting %s failed: %w", file, err)
		}
	}
	return nil
}
