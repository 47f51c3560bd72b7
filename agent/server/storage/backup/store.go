// Package backup writes snapshots of the cluster's state to directories and S3-compatible stores, verifies them, and
// deletes old ones.
//
// The store is the only record of which backups exist and when the next one is due. This is necessary because only the
// store is available during a restore.
//
// Whoever writes to a Store must encrypt the content first. Only names, sizes and times may be visible there.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io"

	"cube/internal/lib/stall"
)

// Store is a tree of files. A name is a relative path with slashes that satisfies fs.ValidPath, and folders are created
// as needed. The methods are safe for concurrent use and return promptly when ctx is done. An error only wraps
// fs.ErrNotExist if the store works and lacks the file: a missing bucket or disk never looks like an empty store.
// The methods report their progress to package stall.
type Store interface {
	// List returns the names of the top-level files that start with filePrefix, in any order.
	List(ctx context.Context) ([]string, error)
	// Files returns the files in a folder, such as "a/b", and in all folders below it, in any order. A missing folder
	// is empty.
	Files(ctx context.Context, folder string) ([]File, error)
	// Put creates or replaces a file durably. Readers never see a partial file.
	Put(ctx context.Context, name string, content []byte) error
	// PutFrom is like Put, but doesn't hold the content in memory. If reading the content fails, it stores nothing.
	PutFrom(ctx context.Context, name string, content io.Reader) error
	// Get reads a file of at most limit bytes.
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	// Open reads a file from offset on. If length is positive, it reads at most that many bytes. It also returns the
	// size of the whole file. A positive offset must be within the file.
	Open(ctx context.Context, name string, offset, length int64) (_ io.ReadCloser, size int64, _ error)
	// Size returns the size of a file in bytes.
	Size(ctx context.Context, name string) (int64, error)
	// Delete removes a file. A missing file is not an error.
	Delete(ctx context.Context, name string) error
	// ResticLocation returns the value of restic's --repo option for the repository in a folder.
	ResticLocation(folder string) string
}

// File is a file in a Store.
type File struct {
	Name string // the full name, including the folder that was listed
	Size int64  // bytes
}

// maxFiles bounds the memory of a listing. That many of restic's packs hold 8 TB.
const maxFiles = 500_000

var (
	errTooManyFiles = fmt.Errorf("the folder has more than %d files", maxFiles)
	errTooShort     = errors.New("the file is incomplete")
)

// withDataDir returns a copy of the store that keeps its local files in a server's data directory.
func withDataDir(store Store, dataDir string) Store {
	switch s := store.(type) {
	case *directory:
		return &directory{path: s.path, busy: s.busy, statfs: s.statfs, marker: newDiskMarker(dataDir, s.path)}
	case *s3:
		bound := *s
		bound.tempDir = dataDir
		return &bound
	}
	return store
}

// sizeOf finds a file's size by reading its first byte.
func sizeOf(ctx context.Context, store Store, name string) (int64, error) {
	content, size, err := store.Open(ctx, name, 0, 1)
	if err != nil {
		return 0, err
	}
	defer content.Close()
	_, _ = io.CopyN(io.Discard, content, 2) // Reaching the end lets the connection be reused.
	return size, nil
}

// readAtMost is like io.ReadAll, but fails if r has more than limit bytes.
func readAtMost(r io.Reader, limit int64) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, limit+1))
	if int64(len(content)) > limit {
		return nil, fmt.Errorf("the file exceeds the limit of %d bytes", limit)
	}
	return content, err
}

// interruptible runs call, but stops waiting for it when ctx is done. A call to a network file system can block
// forever, and a server can't resume leadership until all of its previous loops have returned. Each call holds the
// semaphore busy until it returns, which bounds the goroutines that are leaked.
func interruptible[T any](ctx context.Context, busy chan struct{}, call func() (T, error)) (none T, _ error) {
	if ctx.Err() != nil { // The select below would choose at random.
		return none, context.Cause(ctx)
	}
	select {
	case busy <- struct{}{}:
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
	var result T
	done := make(chan error, 1)
	go func() {
		defer func() { <-busy }()
		var err error
		result, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		stall.Progress(ctx)
		return result, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}
