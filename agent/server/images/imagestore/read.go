package imagestore

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"cube/api"
	"cube/internal/lib/ociarchive"
)

// OpenBlob streams a complete blob, or returns api.CodeNotFound. If the file turns out to be corrupt, the stream ends
// with an error and the blob is removed, so that the server fetches a good copy the next time.
func (s *Store) OpenBlob(k Key) (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.blobs[k]; b.complete() {
		f, err := os.Open(s.path(k))
		if err == nil {
			content := ociarchive.Verify(f, api.Blob{Digest: k.Digest, Size: b.size})
			return &reader{Closer: f, content: content, discard: func(err error) { s.discard(k, b, err) }}, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		s.remove(k, b)
	}
	return nil, api.Errorf(api.CodeNotFound, "layer %s not found", api.ShortDigest(k.Digest))
}

// DiscardWrongSize removes a blob whose size differs from the expected size, which must come from a committed image.
// The sizes differ if the file was truncated while the server was down.
func (s *Store) DiscardWrongSize(namespace string, want api.Blob) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := Key{namespace, want.Digest}
	if b := s.blobs[k]; b.complete() && b.size != want.Size {
		s.remove(k, b)
	}
}

func (s *Store) discard(k Key, b *blob, cause error) {
	s.logger.Warn("removing a corrupt image layer", "file", s.path(k), "error", cause)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(k, b)
}

type reader struct {
	io.Closer
	content io.Reader
	discard func(error)
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.content.Read(p)
	if errors.Is(err, ociarchive.ErrDigest) || errors.Is(err, io.ErrUnexpectedEOF) {
		r.discard(err)
	}
	return n, err
}
