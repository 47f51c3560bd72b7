package migrate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// DataDir returns the path of an allocation's ephemeral disk, given the allocation's directory.
func DataDir(allocation string) string { return filepath.Join(allocation, "data") }

// EnsureDataDir creates the allocation's data directory if it does not exist. If a previous allocation on this node has
// a data directory, it is renamed into place. Otherwise, an empty directory is created. Both operations are atomic, so
// a crash cannot leave an incomplete directory behind.
func EnsureDataDir(allocation string, previous []Previous) error {
	data := DataDir(allocation)
	if _, err := os.Stat(data); err == nil {
		return nil
	}
	for _, p := range previous {
		if p.Dir == "" {
			continue
		}
		if err := os.Rename(DataDir(p.Dir), data); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// Create the directory under a temporary name so that it is never visible with the wrong mode.
	fresh := data + ".new"
	if err := os.Mkdir(fresh, 0o777); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := os.Chmod(fresh, 0o777); err != nil {
		// Set the mode explicitly, since the umask may have cleared some permission bits.
		return err
	}
	return os.Rename(fresh, data)
}
