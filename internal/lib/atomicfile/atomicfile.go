// Package atomicfile replaces files so that readers see either the old content or all of the new content.
package atomicfile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Write replaces the file at path and syncs it to disk. Only the owner can read the file. Write must not be called
// concurrently for the same path. A crash can leave path + ".new" behind, which the next call removes.
func Write(path string, content []byte) error { return write(host{}, path, content) }

// WriteIn is like Write, for a file in a directory that is already open.
func WriteIn(dir *os.Root, name string, content []byte) error { return write(dir, name, content) }

// TempPrefix starts the names of the temporary files that a crash during CopyIn can leave behind.
const TempPrefix = ".cube-new-"

// CopyIn is like WriteIn, but streams the content and creates missing parent directories. Concurrent calls are safe.
func CopyIn(dir *os.Root, name string, content io.Reader) error {
	parent := filepath.Dir(name)
	if err := dir.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	temp := filepath.Join(parent, TempPrefix+rand.Text())
	f, err := dir.OpenFile(temp, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = publish(dir, f, temp, name, func(f *os.File) error {
		if _, err := io.Copy(f, content); err != nil {
			return err
		}
		return f.Sync()
	})
	// Sync all parents, because a concurrent call may have just created them.
	for err == nil && name != "." {
		name = filepath.Dir(name)
		err = syncDir(dir, name)
	}
	return err
}

// RemoveIn removes a file, so that it doesn't return after a power failure.
func RemoveIn(dir *os.Root, name string) error {
	if err := dir.Remove(name); err != nil {
		return err
	}
	return syncDir(dir, filepath.Dir(name))
}

// Replace is like Write, for files that are streamed, have another mode or owner, or must not wait
// for the disk. It calls fill with a new file of mode 0600 in tempDir, which must be on the same file system as path.
// If fill succeeds, the file is renamed to path. Nothing is synced unless fill does so. Concurrent calls are safe.
func Replace(path, tempDir string, fill func(*os.File) error) error {
	f, err := os.CreateTemp(tempDir, ".cube-*")
	if err != nil {
		return err
	}
	return publish(host{}, f, f.Name(), path, fill)
}

func write(files fileSystem, path string, content []byte) error {
	temp := path + ".new"
	// Never reuse an existing file: it could have another mode or be a symbolic link.
	_ = files.Remove(temp)
	f, err := files.OpenFile(temp, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	if err == nil {
		err = publish(files, f, temp, path, func(f *os.File) error {
			_, err := f.Write(content)
			return errors.Join(err, f.Sync())
		})
	}
	if err == nil {
		err = syncDir(files, filepath.Dir(path))
	}
	if err != nil {
		return fmt.Errorf("failed to write %s: %w", path, err)
	}
	return nil
}

// publish fills and closes f, and renames it from temp to path. If any of this fails, it removes the file.
func publish(files fileSystem, f *os.File, temp, path string, fill func(*os.File) error) error {
	fillErr := fill(f)
	closeErr := f.Close()
	err := cmp.Or(fillErr, closeErr)
	if err == nil {
		err = files.Rename(temp, path)
	}
	if err != nil {
		_ = files.Remove(temp) // The disk may be full.
	}
	return err
}

// SyncDir syncs a directory, so that new and renamed files survive a power failure.
func SyncDir(path string) error { return syncDir(host{}, path) }

func syncDir(files fileSystem, path string) error {
	dir, err := files.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// fileSystem is either an *os.Root or the host's whole file system.
type fileSystem interface {
	OpenFile(name string, flag int, mode os.FileMode) (*os.File, error)
	Rename(from, to string) error
	Remove(name string) error
}

type host struct{}

func (host) OpenFile(name string, flag int, mode os.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag, mode)
}

func (host) Rename(from, to string) error { return os.Rename(from, to) }
func (host) Remove(name string) error     { return os.Remove(name) }
