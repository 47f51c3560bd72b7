package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"cube/internal/lib/atomicfile"
)

// directory is a Store on the leader's file system.
type directory struct {
	path string
	busy chan struct{} // semaphore held until the current call returns, even if it was abandoned
}

// NewDirectory returns a Store that keeps its files in path, readable only by their owner. It never creates the
// directory: if a disk isn't mounted, backups must fail rather than end up on the server's own disk.
func NewDirectory(path string) Store { return &directory{path: path, busy: make(chan struct{}, 1)} }

func (d *directory) List(ctx context.Context) ([]string, error) {
	return interruptible(ctx, d.busy, func() (names []string, _ error) {
		entries, err := os.ReadDir(d.path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, errors.New("the directory does not exist: create it or mount its disk")
		}
		for _, e := range entries {
			if e.Type().IsRegular() && strings.HasPrefix(e.Name(), filePrefix) {
				names = append(names, e.Name())
			}
		}
		return names, err
	})
}

func (d *directory) Put(ctx context.Context, name string, content []byte) error {
	_, err := interruptible(ctx, d.busy, func() (any, error) {
		return nil, atomicfile.Write(filepath.Join(d.path, name), content)
	})
	return err
}

func (d *directory) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	return interruptible(ctx, d.busy, func() ([]byte, error) {
		f, err := os.Open(filepath.Join(d.path, name))
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return readAtMost(f, limit)
	})
}

func (d *directory) Delete(ctx context.Context, name string) error {
	_, err := interruptible(ctx, d.busy, func() (any, error) { return nil, os.Remove(filepath.Join(d.path, name)) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
