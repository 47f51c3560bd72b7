// Package backup writes snapshots of the cluster's state to directories and S3-compatible stores, verifies them, and
// deletes old ones.
//
// The store is the only record of which backups exist and when the next one is due. This is necessary because only the
// store is available during a restore.
package backup

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Target is a backup block from the server's configuration.
type Target struct {
	To    string // the store's address, as configured
	Store Store
	Every time.Duration
	Keep  int // number of verified backups to keep; at least 1
}

// Equal reports whether two targets have the same settings.
func (t Target) Equal(other Target) bool {
	a, b := t.s3Config(), other.s3Config()
	return t.To == other.To && t.Every == other.Every && t.Keep == other.Keep &&
		a.Region == b.Region && a.CredentialsFile == b.CredentialsFile && a.Roots.Equal(b.Roots)
}

// CheckCredentials reads the target's credentials file, if it has one. It doesn't connect to the store.
func (t Target) CheckCredentials() (err error) {
	if file := t.s3Config().CredentialsFile; file != "" {
		_, err = readCredentialsFile(file)
	}
	return err
}

// s3Config returns the zero value for a directory.
func (t Target) s3Config() S3Config {
	if s, ok := t.Store.(*s3); ok {
		return s.S3Config
	}
	return S3Config{}
}

// Store is a flat set of files. Its methods are safe for concurrent use and return promptly when ctx is done.
type Store interface {
	// List returns the names of the files that start with filePrefix, in any order.
	List(ctx context.Context) ([]string, error)
	// Put creates a file atomically. Readers never see a partial file.
	Put(ctx context.Context, name string, content []byte) error
	// Get reads a file of at most limit bytes. If the file is missing, the error wraps fs.ErrNotExist.
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	// Delete removes a file. A missing file is not an error.
	Delete(ctx context.Context, name string) error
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
// semaphore busy until it returns, so at most one goroutine is leaked.
func interruptible[T any](ctx context.Context, busy chan struct{}, call func() (T, error)) (none T, _ error) {
	if ctx.Err() != nil { // The select would start the call half of the time.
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
		return result, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}
