// Package imagestore stores image blobs as files on a server's disk. It knows nothing about other servers or the
// replicated state. DESIGN.md explains how package images builds replication on top of it.
package imagestore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/protocol/rpc"
)

const partSuffix = ".part"

// Key identifies a blob. Both fields must have been validated, because they form a path.
type Key struct{ Namespace, Digest string }

// Store is one server's blob store. All methods are safe for concurrent use.
type Store struct {
	dir    string
	limit  int64
	logger hclog.Logger

	sweeping sync.Mutex // held for a whole sweep, and taken before mu

	mu        sync.Mutex // guards the fields below and those of each blob
	blobs     map[Key]*blob
	used      int64   // the sum of all charges; an upload is charged in full when it begins
	unwritten int64   // the bytes that uploads in progress have yet to write
	leases    uint64  // the number of leases granted so far
	epoch     *uint32 // the state's epoch at the last sweep; nil before the first one
}

// blob is a complete file or an upload in progress.
type blob struct {
	size    int64
	offset  int64     // equals size once the blob is complete
	sum     hash.Hash // the hash of the first offset bytes; nil once the blob is complete
	writing bool      // a chunk is being written
	lease   uint64    // the value of Store.leases when the latest lease was granted
	until   time.Time // when that lease expires
}

func (b *blob) complete() bool { return b != nil && b.sum == nil }

// Open indexes the blobs in dir and deletes interrupted uploads. The directory is created on the first upload, but its
// parent must exist. limit is the store's maximum size in bytes, or 0 for the default.
func Open(dir string, limit int64, logger hclog.Logger) (*Store, error) {
	s := &Store{dir: dir, limit: limit, logger: logger, blobs: map[Key]*blob{}}
	if limit == 0 {
		total, _, err := s.disk()
		if err != nil {
			return nil, err
		}
		s.limit = min(total/5, maxDefaultLimit)
	}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return s.index(path, d)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("failed to open the image store: %w", err)
	}
	return s, nil
}

func (s *Store) index(path string, d fs.DirEntry) error {
	k := Key{filepath.Base(filepath.Dir(path)), "sha256:" + strings.TrimSuffix(d.Name(), partSuffix)}
	if api.CheckDigest(k.Digest) != nil || s.path(k) != strings.TrimSuffix(path, partSuffix) {
		return nil // Leave other files alone.
	}
	if strings.HasSuffix(path, partSuffix) {
		return os.Remove(path)
	}
	info, err := d.Info()
	if err != nil {
		return err
	}
	s.blobs[k] = &blob{size: info.Size(), offset: info.Size()}
	s.used += charge(info.Size())
	s.grantLease(s.blobs[k], recoveryLease)
	return nil
}

func (s *Store) path(k Key) string {
	return filepath.Join(s.dir, k.Namespace, strings.TrimPrefix(k.Digest, "sha256:"))
}

// Size returns the bytes in use, including those reserved for uploads in progress, and the store's limit.
func (s *Store) Size() (used, limit int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used, s.limit
}

// Has reports whether all blobs in the set are complete.
func (s *Store) Has(set rpc.BlobSet) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, want := range set.Blobs {
		if b := s.blobs[Key{set.Namespace, want.Digest}]; !b.complete() || b.size != want.Size {
			return false
		}
	}
	return true
}

// Lease protects the blobs in the set from Sweep, and returns those that still have to be written. It fails with
// api.CodeTooLarge if they don't fit.
func (s *Store) Lease(set rpc.BlobSet) ([]api.BlobUpload, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var missing []api.BlobUpload
	var present []*blob
	needed := int64(0)
	for _, want := range set.Blobs {
		b := s.blobs[Key{set.Namespace, want.Digest}]
		switch {
		case b == nil || b.size != want.Size: // Append resolves a mismatch.
			needed += charge(want.Size)
			missing = append(missing, api.BlobUpload{Blob: want})
		case b.complete():
			present = append(present, b)
		default:
			missing = append(missing, api.BlobUpload{Blob: want, Offset: b.offset})
		}
	}
	if err := s.checkSpace(needed); err != nil {
		return nil, err
	}
	for _, b := range present {
		s.grantLease(b, pushLease)
	}
	return missing, nil
}

// create reserves space for a new blob. The caller must hold s.mu.
func (s *Store) create(k Key, size int64, check spaceCheck) (*blob, error) {
	if err := check(charge(size)); err != nil {
		return nil, err
	}
	b := &blob{size: size, sum: sha256.New()}
	s.blobs[k] = b
	s.used += charge(size)
	s.unwritten += size
	return b, nil
}

// remove deletes a blob, unless the key now refers to a different blob. The caller must hold s.mu.
func (s *Store) remove(k Key, b *blob) {
	if s.blobs[k] != b {
		return
	}
	for _, path := range []string{s.path(k), s.path(k) + partSuffix} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.logger.Warn("failed to remove an image layer", "error", err)
		}
	}
	delete(s.blobs, k)
	s.used -= charge(b.size)
	s.unwritten -= b.size - b.offset
}
