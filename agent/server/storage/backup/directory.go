package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/stall"
)

const (
	// maxDirectoryCalls bounds the threads that a dead file server can block. It is far above maxRequests, so that
	// nodes that upload slowly can't take them all.
	maxDirectoryCalls = 128
	// abandonedAfter is the age at which a temporary file must be left over from a crash, even if clocks differ.
	abandonedAfter = 24 * time.Hour
	// Nodes must leave 1/reserveParts of the disk free, but at most maxReserve bytes.
	reserveParts = 20
	maxReserve   = 512 << 20
)

// directory is a Store on the leader's file system.
type directory struct {
	path   string
	busy   chan struct{} // semaphore held until a call returns, even if it was abandoned
	marker *diskMarker   // nil until a server uses the directory
	statfs func(string, *syscall.Statfs_t) error
}

// NewDirectory returns a Store that keeps its files in path, readable only by their owner. It never creates the
// directory: if a disk isn't mounted, backups must fail rather than end up on the server's own disk.
func NewDirectory(path string) Store {
	return &directory{path: path, busy: make(chan struct{}, maxDirectoryCalls), statfs: syscall.Statfs}
}

// inDirectory checks the disk and runs call. Both use the same open directory, so the disk can't change in between.
func inDirectory[T any](ctx context.Context, d *directory, call func(*os.Root) (T, error)) (T, error) {
	return interruptible(ctx, d.busy, func() (none T, _ error) {
		root, err := os.OpenRoot(d.path)
		if errors.Is(err, fs.ErrNotExist) {
			return none, errors.New("the directory does not exist: create it or mount its disk")
		} else if err != nil {
			return none, withoutPath(err)
		}
		defer root.Close()
		if err := d.marker.admit(root); err != nil {
			return none, err
		}
		result, err := call(root)
		return result, withoutPath(err)
	})
}

// change runs a call that writes to the directory.
func (d *directory) change(ctx context.Context, call func(*os.Root) error) error {
	_, err := inDirectory(ctx, d, func(root *os.Root) (any, error) {
		if err := d.marker.create(root); err != nil {
			return nil, err
		}
		return nil, call(root)
	})
	return err
}

// checkReserve fails if the disk is almost full. The rest is for the cluster's backups and for pruning. The disk may
// also hold the server's own state.
func (d *directory) checkReserve(ctx context.Context) error {
	_, err := interruptible(ctx, d.busy, func() (any, error) {
		var disk syscall.Statfs_t
		if d.statfs(d.path, &disk) != nil {
			return nil, nil // Not every file system can tell.
		}
		reserve := min(disk.Blocks*uint64(disk.Bsize)/reserveParts, maxReserve)
		if disk.Bavail*uint64(disk.Bsize) < reserve {
			return nil, fmt.Errorf("%w (the last %s are reserved)", syscall.ENOSPC, api.FormatBytes(int64(reserve)))
		}
		return nil, nil
	})
	return err
}

// withoutPath reduces an error to its cause, such as "no space left on device". Callers name the store and the file.
func withoutPath(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return p.Err
	}
	return err
}

func (d *directory) List(ctx context.Context) ([]string, error) {
	return inDirectory(ctx, d, func(root *os.Root) (names []string, _ error) {
		entries, err := fs.ReadDir(root.FS(), ".")
		for _, e := range entries {
			if e.Type().IsRegular() && strings.HasPrefix(e.Name(), filePrefix) {
				names = append(names, e.Name())
			}
		}
		return names, err
	})
}

// Files also removes abandoned temporary files, because no caller ever sees them.
func (d *directory) Files(ctx context.Context, folder string) ([]File, error) {
	return inDirectory(ctx, d, func(root *os.Root) (files []File, _ error) {
		visit := func(name string, e fs.DirEntry, err error) error {
			var info fs.FileInfo
			if err == nil {
				info, err = e.Info()
			}
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return nil
			case err != nil:
				return err
			case len(files) == maxFiles:
				return errTooManyFiles
			case !info.Mode().IsRegular():
				return nil
			case !strings.HasPrefix(e.Name(), atomicfile.TempPrefix):
				files = append(files, File{Name: name, Size: info.Size()})
			case time.Since(info.ModTime()) > abandonedAfter:
				_ = root.Remove(name) // The disk may be read-only.
			}
			return nil
		}
		err := fs.WalkDir(root.FS(), path.Clean(folder), func(name string, e fs.DirEntry, err error) error {
			if err := visit(name, e, err); err != nil {
				return err
			}
			stall.Progress(ctx)
			return context.Cause(ctx)
		})
		return files, err
	})
}

func (d *directory) Put(ctx context.Context, name string, content []byte) error {
	if path.Dir(name) != "." {
		return d.PutFrom(ctx, name, bytes.NewReader(content))
	}
	// Files never cleans up the top level, so use the temporary name that retention knows.
	return d.change(ctx, func(root *os.Root) error { return atomicfile.WriteIn(root, name, content) })
}

func (d *directory) PutFrom(ctx context.Context, name string, content io.Reader) error {
	return d.change(ctx, func(root *os.Root) error { return atomicfile.CopyIn(root, name, stall.Reader(ctx, content)) })
}

func (d *directory) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	return inDirectory(ctx, d, func(root *os.Root) ([]byte, error) {
		f, err := root.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return readAtMost(stall.Reader(ctx, f), limit)
	})
}

func (d *directory) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	r, err := inDirectory(ctx, d, func(root *os.Root) (*fileReader, error) {
		f, err := root.Open(name)
		if err != nil {
			return nil, err
		}
		info, err := f.Stat()
		if err != nil {
			f.Close()
			return nil, err
		}
		if offset > 0 && offset >= info.Size() {
			f.Close()
			return nil, errTooShort
		}
		if length <= 0 {
			length = info.Size()
		}
		return &fileReader{Closer: f, ctx: ctx, busy: d.busy, size: info.Size(),
			section: io.NewSectionReader(f, offset, length), buffer: make([]byte, min(length, 256<<10))}, nil
	})
	if err != nil {
		return nil, 0, err
	}
	return stall.ReadCloser(ctx, r), r.size, nil
}

// fileReader reads a part of a file, but stops waiting for the disk when ctx is done.
type fileReader struct {
	io.Closer
	ctx     context.Context
	busy    chan struct{}
	size    int64 // of the whole file
	section io.Reader
	buffer  []byte // An abandoned read must not write to the caller's memory.
	unread  []byte
	err     error // returned once unread is empty
}

func (r *fileReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		r.unread, r.err = interruptible(r.ctx, r.busy, func() ([]byte, error) {
			n, err := r.section.Read(r.buffer)
			return r.buffer[:n], withoutPath(err)
		})
	}
	if len(r.unread) == 0 {
		return 0, r.err
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (d *directory) Size(ctx context.Context, name string) (int64, error) {
	return sizeOf(ctx, d, name)
}

func (d *directory) Delete(ctx context.Context, name string) error {
	_, err := inDirectory(ctx, d, func(root *os.Root) (any, error) { return nil, atomicfile.RemoveIn(root, name) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (d *directory) ResticLocation(folder string) string {
	location := filepath.Join(d.path, folder)
	if absolute, err := filepath.Abs(location); err == nil {
		return absolute
	}
	return location
}
