package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/dirlock"
	"cube/internal/lib/dirtree"
)

// Dir is the client's data directory. A lock prevents other agents from using it while it is open.
//
//	lock       locked by the running agent
//	node-id    the node's ID: 32 hexadecimal digits and a newline
//	state.db   the client's state; see BoltStore
//	previous   earlier identities that may still have instances; see PreviousIdentity
//	alloc/ID/  an allocation's directory
//	artifacts/ see package artifactcache
//	log-positions.json  how far each log has been shipped; see package logship
//	writable-volumes.json  the host directories that tasks have had write access to; see volumestore.Guard
type Dir struct {
	path string
	lock *os.File
}

// openDataDir creates the directory if necessary and locks it. It returns an error if another agent holds the lock.
func openDataDir(path string) (*Dir, error) {
	if err := os.MkdirAll(filepath.Join(path, "alloc"), 0o700); err != nil {
		return nil, fmt.Errorf("failed to create client data directory: %w", err)
	}
	lock, err := dirlock.Take(path, api.RoleClient)
	if err != nil {
		return nil, err
	}
	return &Dir{path: path, lock: lock}, nil
}

// closeToOthers keeps the machine's other accounts out of the directory. Containers run as any user, so the volumes
// themselves are open to everybody, and may contain setuid programs. The volumes directory is closed separately,
// because it may be on a disk that can be reached by another path.
func (d *Dir) closeToOthers() error {
	return errors.Join(closeDir(d.path), closeDir(filepath.Join(d.path, "volumes")))
}

// closeDir leaves a directory to its owner, and lets driver.VolumeGroup pass. A missing one is not an error.
func closeDir(dir string) error {
	mode := fs.FileMode(0o710)
	if err := os.Chown(dir, -1, driver.VolumeGroup); err != nil {
		mode = 0o700 // An agent without root runs nothing as another user.
	}
	if err := os.Chmod(dir, mode); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Path returns the directory's path.
func (d *Dir) Path() string { return d.path }

// Close releases the lock.
func (d *Dir) Close() error { return d.lock.Close() }

func (d *Dir) statePath() string { return filepath.Join(d.path, "state.db") }

// RealPath returns the absolute path of the directory without symbolic links. It returns "" if the path is unknown or d
// is nil.
func (d *Dir) RealPath() string {
	if d == nil {
		return ""
	}
	path, err := filepath.Abs(d.path)
	if err != nil {
		return ""
	}
	path, _ = filepath.EvalSymlinks(path)
	return path
}

// Allocation returns the path of an allocation's directory. id is the user-facing allocation ID.
func (d *Dir) Allocation(id string) string { return filepath.Join(d.path, "alloc", id) }

// writeFile writes a file atomically, so that a crash cannot leave it incomplete.
func (d *Dir) writeFile(file, content string) error {
	return atomicfile.Write(filepath.Join(d.path, file), []byte(content))
}

// setStateAside renames state.db to state.db.<reason> for later inspection, overwriting any existing file with that
// name.
func (d *Dir) setStateAside(reason string) error {
	err := os.Rename(d.statePath(), d.statePath()+"."+reason)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("failed to rename state.db: %w", err)
	}
	return nil
}

// Sweep removes allocation directories that are not in the keep set and returns the number removed. It skips
// directories less than a minute old, because they may belong to allocations created after the set was built.
func (d *Dir) Sweep(keep map[string]bool, now time.Time) (removed int, err error) {
	entries, err := os.ReadDir(filepath.Join(d.path, "alloc"))
	if err != nil {
		return 0, fmt.Errorf("failed to list allocation directories: %w", err)
	}
	for _, e := range entries {
		info, statErr := e.Info()
		oldEnough := statErr == nil && now.Sub(info.ModTime()) >= time.Minute
		if keep[e.Name()] || !oldEnough {
			continue
		}
		if removeErr := dirtree.Remove(d.Allocation(e.Name())); removeErr != nil {
			err = errors.Join(err, removeErr)
			continue
		}
		removed++
	}
	return removed, err
}
