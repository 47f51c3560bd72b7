package imagestore

import (
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/protocol/rpc"
)

const (
	// maxDefaultLimit caps the default size limit, which is a fifth of the disk.
	maxDefaultLimit = 20 << 30
	// diskReserve is the free space that uploads leave for the Raft log, which usually shares the disk.
	diskReserve = 256 << 20
	// minCharge is the minimum size charged against the limit for each blob. It bounds the number of files and index
	// entries.
	minCharge = 64 << 10
)

// DiskError is a refusal that is due to the disk, and not to the store's size limit. It has CodeTooLarge.
type DiskError struct {
	Missing int64 // about how many more bytes must be free
	err     error
}

func (e *DiskError) Error() string { return e.err.Error() }
func (e *DiskError) Unwrap() error { return e.err }

func charge(size int64) int64 { return max(size, minCharge) }

// checkSpace returns an error if there is not enough space for the given number of bytes. The caller must hold s.mu.
func (s *Store) checkSpace(needed int64) error {
	if needed == 0 {
		return nil
	}
	// The disk comes first, because a higher limit doesn't help while it is full.
	_, free, err := s.disk()
	if err != nil {
		return err
	}
	free = max(free-s.unwritten, 0) // Subtract space that is reserved but not yet written.
	if missing := needed + diskReserve - free; missing > 0 {
		return &DiskError{missing, api.Errorf(api.CodeTooLarge,
			"the image store's disk is almost full: %s free, %s required",
			api.FormatBytes(free), api.FormatBytes(needed+diskReserve))}
	}
	if s.used+needed > s.limit {
		return api.Errorf(api.CodeTooLarge, "the image store is full: %s of %s are in use, and %s more are needed",
			api.FormatBytes(s.used), api.FormatBytes(s.limit), api.FormatBytes(needed))
	}
	return nil
}

// CheckShare returns a CodeTooLarge error if Upload would refuse one of the blobs that Lease has found to be missing.
func (s *Store) CheckShare(namespace string, missing []api.BlobUpload) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var needed int64
	for _, b := range missing {
		if s.blobs[Key{namespace, b.Digest}] == nil {
			needed += charge(b.Size)
		}
	}
	return s.checkShare(namespace, needed)
}

// checkShare returns an error if a namespace would leave too little for the others. The caller must hold s.mu.
func (s *Store) checkShare(namespace string, needed int64) error {
	own := s.usedBy(namespace)
	capacity, err := s.capacity()
	if err != nil {
		return err
	}
	fits := share.Hard(capacity).UnlessSingleTeam(api.RootNamespace(namespace))
	if needed == 0 || fits(own, s.used, needed) {
		return nil
	}
	err = api.Errorf(api.CodeTooLarge, "the image store is full for namespace %s: it uses %s and needs %s more, which leaves too little for other namespaces", namespace, api.FormatBytes(own), api.FormatBytes(needed))
	if capacity < s.limit {
		return &DiskError{needed, err}
	}
	return err
}

// FitsAfter reports whether the push could be copied from another server after the eviction.
func (s *Store) FitsAfter(e rpc.Eviction) bool {
	store, _ := s.roomAfter(e)
	return store
}

// FitsShareAfter is like FitsAfter for an upload, which must also stay within its namespace's share.
func (s *Store) FitsShareAfter(e rpc.Eviction) bool {
	store, namespace := s.roomAfter(e)
	return store && namespace
}

func (s *Store) roomAfter(e rpc.Eviction) (inStore, inShare bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var needed int64
	for _, b := range e.Push.Blobs {
		if s.blobs[Key{e.Push.Namespace, b.Digest}] == nil {
			needed += charge(b.Size)
		}
	}
	own, used := s.usedBy(e.Push.Namespace), s.used
	for namespace, digests := range e.Freed {
		for _, digest := range digests {
			if b := s.blobs[Key{namespace, digest}]; b != nil {
				used -= charge(b.size)
				if namespace == e.Push.Namespace {
					own -= charge(b.size)
				}
			}
		}
	}
	capacity, err := s.capacity()
	fits := share.Hard(capacity).UnlessSingleTeam(api.RootNamespace(e.Push.Namespace))
	inStore = err == nil && used+needed <= capacity
	return inStore, fits(own, used, needed)
}

// usedBy returns the charges of a namespace. The caller must hold s.mu.
func (s *Store) usedBy(namespace string) (own int64) {
	for k, b := range s.blobs {
		if k.Namespace == namespace {
			own += charge(b.size)
		}
	}
	return own
}

// capacity returns the limit, or less if the disk can't hold that much. The caller must hold s.mu.
func (s *Store) capacity() (int64, error) {
	_, free, err := s.disk()
	return min(s.limit, s.used+free-s.unwritten-diskReserve), err
}

// disk returns the size of the store's file system and its free space, in bytes.
func (s *Store) disk() (total, free int64, err error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(filepath.Dir(s.dir), &stat); err != nil {
		return 0, 0, fmt.Errorf("failed to get disk usage for the image store: %w", err)
	}
	return int64(stat.Blocks) * int64(stat.Bsize), int64(stat.Bavail) * int64(stat.Bsize), nil
}
