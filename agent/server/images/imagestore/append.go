package imagestore

import (
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"cube/api"
	"cube/internal/lib/atomicfile"
	"cube/internal/lib/ociarchive"
)

// Append writes a chunk of at most maxChunk bytes at the given offset and returns the new offset. If it fails, the blob
// is left unchanged. The chunk that completes a blob also verifies its digest and syncs it to disk. See api.Images for
// the error codes.
func (s *Store) Append(namespace string, at api.BlobUpload, chunk io.Reader, maxChunk int64) (int64, error) {
	return s.append(Key{namespace, at.Digest}, at, chunk, maxChunk, s.checkSpace)
}

// Upload is like Append, but keeps the namespace within its share of the store. Copies between servers are exempt,
// because they arrive in another order than the uploads did.
func (s *Store) Upload(namespace string, at api.BlobUpload, chunk io.Reader) (int64, error) {
	return s.append(Key{namespace, at.Digest}, at, chunk, api.MaxBlobChunk, func(needed int64) error {
		if err := s.checkSpace(needed); err != nil {
			return err
		}
		return s.checkShare(namespace, needed)
	})
}

// spaceCheck returns an error unless a new blob may take the given number of bytes. It is called with Store.mu held.
type spaceCheck func(needed int64) error

func (s *Store) append(k Key, at api.BlobUpload, chunk io.Reader, maxChunk int64, check spaceCheck) (int64, error) {
	b, err := s.beginWrite(k, at, check)
	if err != nil {
		return 0, err
	} else if b == nil {
		return at.Size, nil
	}
	// Work on a copy of the hash, so that an interrupted chunk can be retried.
	sum, err := b.sum.(hash.Cloner).Clone()
	n := int64(0)
	if err == nil {
		n, err = s.writeChunk(k, at, chunk, min(maxChunk, at.Size-at.Offset), sum)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	b.writing = false
	switch {
	case err == nil && at.Offset+n == b.size:
		s.unwritten -= n
		b.offset = b.size
		b.sum = nil
		s.grantLease(b, pushLease)
	case err == nil && n > 0:
		s.unwritten -= n
		b.offset += n
		b.sum = sum
		s.grantLease(b, uploadLease)
	case b.offset == 0 || errors.Is(err, ociarchive.ErrDigest):
		s.remove(k, b)
	}
	return b.offset, err
}

// beginWrite marks a blob as being written. It returns nil if the blob is already complete.
func (s *Store) beginWrite(k Key, at api.BlobUpload, check spaceCheck) (b *blob, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b = s.blobs[k]
	switch {
	case b != nil && b.writing:
		return nil, api.Errorf(api.CodeBusy, "layer %s is already being uploaded: try again", api.ShortDigest(k.Digest))
	case b.complete() && b.size == at.Size:
		s.grantLease(b, pushLease)
		return nil, nil
	case b.complete():
		return nil, api.Errorf(api.CodeInvalid, "layer %s must be %d bytes, got %d", api.ShortDigest(k.Digest),
			b.size, at.Size)
	case b != nil && at.Offset == 0: // The sender is starting over.
		s.remove(k, b)
		b = nil
	}
	if b == nil && at.Offset == 0 {
		b, err = s.create(k, at.Size, check)
		if err != nil {
			return nil, err
		}
	}
	resumable := b != nil && b.size == at.Size && b.offset == at.Offset
	if !resumable {
		return nil, api.Errorf(api.CodeConflict, "cannot resume the upload of layer %s at byte %d: push again",
			api.ShortDigest(k.Digest), at.Offset)
	}
	b.writing = true
	return b, nil
}

// writeChunk writes at most limit bytes to the blob's temporary file, and publishes the file if it is complete.
// Any partial data from a failed call is overwritten by the next call.
func (s *Store) writeChunk(k Key, at api.BlobUpload, chunk io.Reader, limit int64, sum hash.Hash) (int64, error) {
	path := s.path(k)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return 0, diskError(err)
	}
	f, err := os.OpenFile(path+partSuffix, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return 0, diskError(err)
	}
	defer f.Close()
	n, err := io.Copy(io.MultiWriter(io.NewOffsetWriter(f, at.Offset), sum), io.LimitReader(chunk, limit))
	if _, onDisk := errors.AsType[*fs.PathError](err); onDisk {
		return 0, diskError(err)
	}
	extra := int64(0)
	if err == nil {
		extra, err = io.Copy(io.Discard, io.LimitReader(chunk, 1))
	}
	switch {
	case err != nil:
		return 0, api.Errorf(api.CodeInvalid, "the upload of layer %s was interrupted: %w", api.ShortDigest(k.Digest),
			err)
	case extra > 0:
		return 0, api.Errorf(api.CodeInvalid, "this chunk of layer %s must not exceed %d bytes",
			api.ShortDigest(k.Digest), limit)
	case at.Offset+n < at.Size:
		return n, nil
	}
	if err := ociarchive.CheckSum(sum, k.Digest); err != nil {
		return 0, err
	}
	return n, s.publish(f, path)
}

// publish gives a complete blob its final name. Package atomicfile doesn't serve here, because an upload fills the file
// over several requests.
func (s *Store) publish(f *os.File, path string) error {
	if err := f.Sync(); err != nil {
		return diskError(err)
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return diskError(err)
	}
	// Sync the parent directories too, since they may have just been created.
	for _, dir := range []string{filepath.Dir(path), s.dir, filepath.Dir(s.dir)} {
		if err := atomicfile.SyncDir(dir); err != nil {
			return diskError(err)
		}
	}
	return nil
}

func diskError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("failed to write to the image store: %w", err)
}
