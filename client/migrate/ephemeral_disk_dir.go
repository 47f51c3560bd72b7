package migrate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// DataDir returns the path of an allocation's ephemeral disk, given the allocation's directory.
func DataDir(allocation string) string { return filepath.Join(allocation, "data") }

// OwnerFile returns the path of the file that marks an allocation's disk as one whose loss needs consent. It holds the
// job's name, for 'cube uninstall', which can't ask the agent.
func OwnerFile(allocation string) string { return filepath.Join(allocation, "sticky-job") }

// Owner returns the job in an allocation's OwnerFile, or "" unless its disk has data.
func Owner(allocation string) string {
	if files, err := os.ReadDir(DataDir(allocation)); len(files) == 0 && !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	job, _ := os.ReadFile(OwnerFile(allocation)) // missing unless the disk is sticky
	return string(job)
}

// EnsureDataDir atomically creates the allocation's data directory if it does not exist.
func EnsureDataDir(allocation string) error {
	data := DataDir(allocation)
	if _, err := os.Stat(data); err == nil {
		return nil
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
