package volumestore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"cube/client/storage/volumetar"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/restic"
	"cube/internal/lib/share"
)

// copies is a directory for the content of changed files, from the pause until restic has stored it. It is safe for
// concurrent use.
type copies struct {
	dir   string
	count atomic.Int64
	room  atomic.Int64 // bytes, until less than a tenth of the disk is free
}

// newCopies returns nil if the disk has no room for a directory. That is garbage from the start, so that a crash leaves
// nothing behind. remove deletes it.
func (s *Store) newCopies() (_ *copies, remove func()) {
	name := garbagePrefix + "copies-" + newID()
	_ = s.deleting.Wait(context.Background(), name, share.Each(1)) // Nobody else has the name.
	c := &copies{dir: s.path(name)}
	remove = func() {
		_ = dirtree.Remove(c.dir) // TidyTrash tries again.
		s.deleting.Release(name, 1)
	}
	if os.Mkdir(c.dir, 0o700) != nil {
		return nil, remove
	}
	return c, remove
}

// measureRoom returns how many bytes the copies may take.
func (c *copies) measureRoom() int64 {
	var disk unix.Statfs_t
	if unix.Statfs(c.dir, &disk) == nil {
		c.room.Store((int64(disk.Bavail) - int64(disk.Blocks)/10) * int64(disk.Bsize))
	}
	return c.room.Load()
}

// add describes a file, and copies its content if it has any.
func (c *copies) add(at place) (*restic.Entry, error) {
	// A task may replace the file with a device. This kind of opening does nothing to one.
	fd, err := unix.Openat(at.dir, at.name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, at.readError(err)
	}
	pinned := os.NewFile(uintptr(fd), at.name)
	defer pinned.Close()
	e, err := describe(at)
	if err != nil {
		return nil, at.readError(err)
	}
	info, err := pinned.Stat()
	if err != nil {
		return nil, at.readError(err)
	}
	if !os.SameFile(info, e.Info) || info.IsDir() || info.Mode().Type() == fs.ModeSocket {
		return nil, errLeftOut // It has just been replaced. Its directory shows that to the next scan.
	}
	if !info.Mode().IsRegular() || info.Size() == 0 {
		return e, nil
	}
	if c.room.Add(-info.Size()) < 0 {
		return nil, errors.New("the latest changes would leave less than 10% of the disk free: try again")
	}
	content, err := os.Open(fmt.Sprint("/proc/self/fd/", fd))
	if err != nil {
		return nil, at.readError(err)
	}
	defer content.Close()
	e.Copy = strconv.FormatInt(c.count.Add(1), 10)
	if err := writeCopy(filepath.Join(c.dir, e.Copy), io.LimitReader(content, info.Size())); err != nil {
		return nil, fmt.Errorf("failed to copy %.200q: %w", at.name, err)
	}
	return e, nil
}

func writeCopy(path string, content io.Reader) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content) // The kernel does this, and shares the blocks where it can.
	return errors.Join(err, file.Close())
}

// describe reads all of a file but its content.
func describe(at place) (e *restic.Entry, err error) {
	e = &restic.Entry{}
	e.Info, err = os.Lstat(at.path())
	if err != nil {
		return nil, err
	}
	e.Attributes, err = volumetar.ReadAttributes(at.path())
	if err != nil {
		return nil, err
	}
	if e.Info.Mode().Type() == fs.ModeSymlink {
		e.Target, err = os.Readlink(at.path())
	}
	return e, err
}
