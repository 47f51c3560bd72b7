// Package dirtree measures and deletes directory trees that a task has created.
package dirtree

import (
	"crypto/rand"
	"os"

	"golang.org/x/sys/unix"
)

// maxOpen is how many levels of a tree are open at once.
const maxOpen = 64

// Remove is like os.RemoveAll, but works at any depth. os.RemoveAll keeps every ancestor open, so a task could use up
// the agent's file descriptors with one chain of directories. Remove never follows symbolic links.
func Remove(path string) error {
	if top, err := openDir(unix.AT_FDCWD, path); err == nil {
		f := flattener{top: int(top.Fd()), pending: []string{"."}}
		for len(f.pending) > 0 {
			name := f.pending[0]
			f.pending = f.pending[1:]
			f.empty(f.top, name, 0)
		}
		top.Close()
	}
	return os.RemoveAll(path)
}

// flattener empties a tree. It moves the directories that are too deep to the top, and empties them from there. It
// ignores errors, because os.RemoveAll reports whatever is left.
type flattener struct {
	top     int
	pending []string // names in top
}

func (f *flattener) empty(parent int, name string, depth int) {
	if depth == maxOpen {
		moved := rand.Text()
		if err := unix.Renameat(parent, name, f.top, moved); err == nil {
			f.pending = append(f.pending, moved)
		}
		return
	}
	dir, err := openDir(parent, name)
	if err != nil {
		return
	}
	defer dir.Close()
	fd := int(dir.Fd())
	for err == nil {
		var names []string
		names, err = dir.Readdirnames(256)
		for _, child := range names {
			if err := unix.Unlinkat(fd, child, 0); err != nil { // It is probably a directory.
				f.empty(fd, child, depth+1)
			}
		}
	}
}

func openDir(parent int, name string) (*os.File, error) {
	fd, err := unix.Openat(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}
