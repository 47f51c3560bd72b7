package watch

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"sync"
)

const (
	maxBodySize   = 8 << 20 // also the limit for one line of a stream
	compressAbove = 1 << 10 // Compression gains little below this size.
)

// body is an encoded response that is ready to send. Exactly one of plain and gzipped is set.
type body struct {
	plain, gzipped []byte

	hash    [sha256.Size]byte
	prepare sync.Once
	feeds   int // guarded by bodyStore.mu
}

func (b *body) size() int64 { return int64(len(b.plain) + len(b.gzipped)) }

// bodyStore is a content-addressed store for the latest body of each feed. Identical responses are compressed and
// stored once, no matter who requested them, and can be compared by pointer. The zero value is ready to use.
type bodyStore struct {
	compressors sync.Pool // A gzip.Writer takes up about a megabyte.

	mu     sync.Mutex
	bodies map[[sha256.Size]byte]*body
}

// acquire returns the body for a response. The caller must release it.
func (s *bodyStore) acquire(response []byte) *body {
	hash := sha256.Sum256(response)
	s.mu.Lock()
	b := s.bodies[hash]
	if b == nil {
		if s.bodies == nil {
			s.bodies = map[[sha256.Size]byte]*body{}
		}
		b = &body{hash: hash}
		s.bodies[hash] = b
	}
	b.feeds++
	s.mu.Unlock()
	b.prepare.Do(func() {
		if len(response) > compressAbove {
			b.gzipped = s.compress(response)
		} else {
			b.plain = response
		}
	})
	return b
}

func (s *bodyStore) release(b *body) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b.feeds--
	if b.feeds == 0 {
		delete(s.bodies, b.hash)
	}
}

func (s *bodyStore) compress(response []byte) []byte {
	w, ok := s.compressors.Get().(*gzip.Writer)
	if !ok {
		w, _ = gzip.NewWriterLevel(nil, gzip.BestSpeed) // The level is valid.
	}
	defer s.compressors.Put(w)
	var out bytes.Buffer
	w.Reset(&out)
	w.Write(response) // Writing to memory can't fail.
	w.Close()
	return out.Bytes()
}
