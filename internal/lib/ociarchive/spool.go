package ociarchive

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"

	"cube/api"
)

// spool is a temporary file that holds the files of an archive, one after the other.
type spool struct {
	file   *os.File
	buffer []byte
	size   int64
	// limit applies separately to the files as they are stored in the archive and to their uncompressed content.
	limit            int64
	stored, expanded int64

	decompressor decompressor
}

// entry is a file in the spool. Its digest is empty until it has been hashed.
type entry struct {
	api.Blob
	offset int64
}

func newSpool(limit int64) (*spool, error) {
	file, err := os.CreateTemp("", "cube-image-")
	if err != nil {
		return nil, fmt.Errorf("failed to create a temporary file: %w", err)
	}
	// Unlink the file now, so that it disappears even if the process is killed. This fails on Windows, where close
	// removes the file instead.
	_ = os.Remove(file.Name())
	return &spool{file: file, buffer: make([]byte, 256<<10), limit: limit}, nil
}

func (s *spool) close() {
	s.file.Close()
	_ = os.Remove(s.file.Name()) // see newSpool
}

func (s *spool) open(e entry) *io.SectionReader { return io.NewSectionReader(s.file, e.offset, e.Size) }

// store appends a file without looking at its content.
func (s *spool) store(content io.Reader) (entry, error) {
	return s.append(content, io.Discard, &s.stored)
}

// hash returns the entry for a stored file's uncompressed content, including the digest.
func (s *spool) hash(e entry) (entry, error) {
	content, compressed, err := s.decompressor.open(s.open(e))
	if err != nil {
		return e, err
	}
	sum := sha256.New()
	if compressed {
		e, err = s.append(content, sum, &s.expanded)
	} else {
		_, err = io.CopyBuffer(sum, s.open(e), s.buffer)
	}
	e.Digest = digestOf(sum)
	return e, err
}

// append copies content to the end of the spool and to tee. It adds the size to total, and stops as soon as that
// exceeds the limit.
func (s *spool) append(content io.Reader, tee io.Writer, total *int64) (entry, error) {
	e := entry{offset: s.size}
	n, err := io.CopyBuffer(io.MultiWriter(s.file, tee), io.LimitReader(content, s.limit-*total+1), s.buffer)
	e.Size = n
	s.size += n
	*total += n
	if *total > s.limit {
		return e, tooLarge(s.limit)
	}
	return e, err
}
