// Package memfile keeps the secret files and rendered templates of a node's instances in memory. It uses an existing
// tmpfs on the host, so the agent needs no privileges and the files survive an agent restart.
//
// The layout is cube-files-NODE-RANDOM/ALLOCATION/CONTAINER/. The agent owns all directories and nobody else can write
// to them, so a task can't plant a symlink for the agent to follow.
package memfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/atomicfile"
)

// mountPoints lists the tmpfs mounts to try. /run comes first because only root can write to it.
var mountPoints = [...]string{"/run", "/dev/shm"}

// Store manages one node's files. It is safe for concurrent use. Directories are created lazily.
type Store struct {
	prefix string
	free   func(dir string) (int64, error)

	mu    sync.Mutex // serializes changes to the directory tree, and guards usage
	usage map[api.ID]*usage
}

// New returns the store for the node with the given ID.
func New(node string) *Store {
	return &Store{prefix: "cube-files-" + node + "-", free: freeSpace, usage: map[api.ID]*usage{}}
}

// find returns the node's directory, or "" if there is none. Any user can create a directory with a matching name in
// /dev/shm, so the name alone can't be trusted.
func (s *Store) find() string {
	for _, mount := range mountPoints {
		matches, _ := filepath.Glob(filepath.Join(mount, s.prefix+"*")) // the pattern is valid
		for _, dir := range matches {
			info, err := os.Lstat(dir)
			if err != nil || !info.IsDir() {
				continue
			}
			private := info.Mode()&0o066 == 0
			ownedByAgent := int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
			if private && ownedByAgent {
				return dir
			}
		}
	}
	return ""
}

func (s *Store) findOrCreate() (string, error) {
	if dir := s.find(); dir != "" {
		return dir, nil
	}
	for _, mount := range mountPoints {
		var fs unix.Statfs_t
		if unix.Statfs(mount, &fs) != nil || fs.Type != unix.TMPFS_MAGIC {
			continue
		}
		if dir, err := os.MkdirTemp(mount, s.prefix); err == nil {
			return dir, os.Chmod(dir, 0o711)
		}
	}
	return "", errors.New("secret files and templates require a writable tmpfs at /run or /dev/shm")
}

// Allocations returns the allocations that have files.
func (s *Store) Allocations() (ids []api.ID) {
	entries, _ := os.ReadDir(s.find()) // most nodes have no directory
	for _, e := range entries {
		if id, err := strconv.ParseUint(e.Name(), 16, 64); err == nil {
			ids = append(ids, api.ID(id))
		}
	}
	return ids
}

func allocationDir(root string, id api.ID) string {
	return filepath.Join(root, strconv.FormatUint(uint64(id), 16))
}

// Remove deletes an allocation's files.
func (s *Store) Remove(id api.ID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.usage, id)
	root := s.find()
	if root == "" {
		return nil
	}
	err := os.RemoveAll(allocationDir(root, id))
	_ = os.Remove(root) // this only succeeds once no allocations are left
	return err
}

// Mounted is the reader value for files that are mounted into a container. Whatever their mode, users on the host can't
// access such files, because only the agent can enter the parent directory.
const Mounted = -1

// Dir holds the files of one container or process.
type Dir struct {
	store  *Store
	path   string
	reader int
	owner  Owner
	usage  *usage // shared by the allocation's directories
}

// Open returns the directory for an allocation's main instance (if part is empty), sidecar or hook. reader is either
// Mounted or the ID of the only host user who may read the files.
func (s *Store) Open(owner Owner, part string, reader int) (*Dir, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	root, err := s.findOrCreate()
	if err != nil {
		return nil, err
	}
	name, mode := "main", os.FileMode(0o711)
	if part != "" {
		name = "part-" + part
	}
	if reader == Mounted {
		mode = 0o700
	}
	id := owner.Allocation
	if s.usage[id] == nil {
		s.usage[id] = &usage{bytes: measure(allocationDir(root, id))}
	}
	d := &Dir{store: s, path: filepath.Join(allocationDir(root, id), name), reader: reader, owner: owner,
		usage: s.usage[id]}
	if err := makeDirs(d.path, mode); err != nil {
		return nil, fmt.Errorf("failed to create a directory for secret files: %w", err)
	}
	return d, nil
}

// makeDirs is like os.MkdirAll, but ignores the umask.
func makeDirs(dir string, mode os.FileMode) error {
	if _, err := os.Lstat(dir); err == nil {
		return nil
	}
	if err := makeDirs(filepath.Dir(dir), mode); err != nil {
		return err
	}
	if err := os.Mkdir(dir, mode); err != nil {
		return err
	}
	return os.Chmod(dir, mode)
}

// Path returns the host path that corresponds to a path in the container.
func (d *Dir) Path(destination string) string {
	return filepath.Join(d.path, "root", filepath.Clean("/"+destination))
}

// Differs reports whether the file exists and has different content.
func (d *Dir) Differs(destination string, content []byte) bool {
	old, err := os.ReadFile(d.Path(destination))
	return err == nil && !bytes.Equal(old, content)
}

// Write creates or updates a file. Files in api.SecretsDirectory are replaced atomically. Other files are mounted
// individually and have to be overwritten in place, because a mount keeps referring to the original file. An
// updated file keeps its owner, which the driver may have set.
func (d *Dir) Write(destination string, content []byte, mode os.FileMode) error {
	d.store.mu.Lock()
	defer d.store.mu.Unlock()
	if d.reader != Mounted {
		mode &= 0o700
	}
	file := d.Path(destination)
	more := growth(file, int64(len(content)))
	if err := d.checkRoom(more); err != nil {
		return err
	}
	if err := d.writeIfChanged(destination, file, content, mode); err != nil {
		return fmt.Errorf("failed to write %s: %w", destination, err)
	}
	d.usage.bytes += more
	return nil
}

// writeIfChanged leaves the file alone if it already has the content.
func (d *Dir) writeIfChanged(destination, file string, content []byte, mode os.FileMode) error {
	old, err := os.ReadFile(file)
	if err != nil {
		return d.replace(file, content, mode)
	}
	if bytes.Equal(old, content) {
		return nil
	}
	if strings.HasPrefix(destination, api.SecretsDirectory+"/") {
		return d.replace(file, content, mode)
	}
	return overwrite(file, content, mode)
}

// overwrite updates a file in place. It truncates after writing, so that readers never see an empty file.
func overwrite(file string, content []byte, mode os.FileMode) error {
	if err := os.Chmod(file, mode|0o200); err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Truncate(int64(len(content))), f.Chmod(mode), f.Close())
}

func (d *Dir) replace(file string, content []byte, mode os.FileMode) error {
	return atomicfile.Replace(file, d.path, func(f *os.File) error {
		_, err := f.Write(content)
		err = errors.Join(err, f.Chmod(mode))
		var old unix.Stat_t
		if d.reader != Mounted {
			err = errors.Join(err, f.Chown(d.reader, -1))
		} else if unix.Stat(file, &old) == nil {
			err = errors.Join(err, f.Chown(int(old.Uid), int(old.Gid)))
		}
		return errors.Join(err, makeDirs(filepath.Dir(file), 0o755))
	})
}

// QueueSignal records that the instance has to be signaled. Call it before changing a file, so that the signal is not
// lost if the agent crashes in between.
func (d *Dir) QueueSignal(signal string) error {
	return os.WriteFile(filepath.Join(d.path, filepath.Base(signal)), nil, 0o600)
}

// FlushSignals calls send for each queued signal and removes those that were sent.
func (d *Dir) FlushSignals(send func(signal string) error) error {
	queued, _ := filepath.Glob(filepath.Join(d.path, "SIG*")) // the pattern is valid
	for _, file := range queued {
		if err := send(filepath.Base(file)); err != nil {
			return err
		}
		if err := os.RemoveAll(file); err != nil {
			return err
		}
	}
	return nil
}

// RemoveOf is like Store.Remove, for a node that has no Store in this process.
func RemoveOf(nodeID string, allocation api.ID) error { return New(nodeID).Remove(allocation) }
