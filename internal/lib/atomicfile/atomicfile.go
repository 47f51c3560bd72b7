// Package atomicfile writes files so that a crash can't leave them incomplete.
package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Write replaces the file at path and syncs it to disk. Only the owner can read the file. Write must not be called
// concurrently for the same path.
func Write(path string, content []byte) error {
	temp := path + ".new"
	// Never reuse an existing file: it could have another mode or be a symbolic link.
	_ = os.Remove(temp)
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err == nil {
		_, err = f.Write(content)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil {
		err = os.Rename(temp, path)
	}
	if err == nil {
		err = syncDir(filepath.Dir(path))
	}
	if err != nil {
		_ = os.Remove(temp) // The disk may be full.
		return fmt.Errorf("failed to write %s: %w", path, err)
	}
	return nil
}

// syncDir syncs a directory, so that new and renamed files survive a power failure.
func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
