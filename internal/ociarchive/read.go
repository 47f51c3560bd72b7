package ociarchive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"cube/api"
)

const (
	// maxEntries is ten times the number of entries that 'docker save' writes for an image with the maximum number of
	// layers.
	maxEntries   = 5000
	maxEntryName = 1 << 10
	// maxArchiveSize allows for the largest possible image plus its metadata.
	maxArchiveSize = api.MaxImageSize + 64<<20
)

// Archive is an image that has been read from an archive.
type Archive struct {
	api.ImageManifest
	Architecture string
	Tags         []string // the image's tags in the archive, if any

	// spool holds the uncompressed content of all files. File names from the archive are never used as paths on disk.
	spool    *os.File
	byName   map[string]entry
	byDigest map[string]entry
}

// entry is a file in the spool.
type entry struct {
	api.Blob
	offset int64
}

// Read reads an archive that contains exactly one Linux image. The archive and its layers may be compressed with gzip.
// The content is kept in a temporary file, because an archive's table of contents can come last. The caller must close
// the result. A malformed archive results in api.CodeInvalid.
func Read(r io.Reader) (*Archive, error) { return read(r, maxArchiveSize) }

func read(r io.Reader, limit int64) (*Archive, error) {
	spool, err := os.CreateTemp("", "cube-image-")
	if err != nil {
		return nil, fmt.Errorf("failed to create a temporary file: %w", err)
	}
	// Unlink the file now, so that it disappears even if the process is killed. This fails on Windows, where Close
	// removes the file instead.
	_ = os.Remove(spool.Name())
	a := &Archive{spool: spool, byName: map[string]entry{}, byDigest: map[string]entry{}}
	if err = a.unpack(r, limit); err == nil {
		err = a.findImage()
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

// Open returns the content of one of the image's blobs. It is safe for concurrent use.
func (a *Archive) Open(digest string) *io.SectionReader {
	e := a.byDigest[digest]
	return io.NewSectionReader(a.spool, e.offset, e.Size)
}

// Close deletes the temporary file.
func (a *Archive) Close() {
	a.spool.Close()
	_ = os.Remove(a.spool.Name()) // see read
}

func (a *Archive) unpack(r io.Reader, limit int64) error {
	plain, err := decompress(r)
	if err != nil {
		return damaged(err)
	}
	// The limit also covers tar headers, which can expand as much as file contents when decompressed.
	input := &io.LimitedReader{R: plain, N: limit}
	files := tar.NewReader(input)
	size := int64(0)
	for range maxEntries + 1 {
		h, err := files.Next()
		if err == nil {
			size, err = a.add(h, files, size, limit)
		}
		switch {
		case input.N == 0 || size > limit:
			return api.Errorf(api.CodeTooLarge, "the archive expands to more than %s", api.FormatBytes(limit))
		case err == io.EOF:
			return nil
		case err != nil:
			return damaged(err)
		}
	}
	return invalid("the archive has more than %d entries: it is not an image", maxEntries)
}

// add appends an entry to the spool and returns the spool's new size. It stops as soon as the size exceeds the limit.
func (a *Archive) add(h *tar.Header, content io.Reader, offset, limit int64) (int64, error) {
	name := path.Clean(h.Name)
	if !fs.ValidPath(name) || len(name) > maxEntryName {
		return offset, invalid("the archive contains an invalid path: %.80q", h.Name)
	}
	if h.Typeflag != tar.TypeReg {
		return offset, nil // Layers are found by their digests, so there is no need to follow links.
	}
	content, err := decompress(content)
	if err != nil {
		return offset, err
	}
	sum := sha256.New()
	n, err := io.CopyBuffer(io.MultiWriter(a.spool, sum), io.LimitReader(content, limit-offset+1),
		make([]byte, min(1<<20, max(h.Size, 32<<10))))
	e := entry{api.Blob{Digest: digestOf(sum), Size: n}, offset}
	a.byName[name] = e
	a.byDigest[e.Digest] = e
	return offset + n, err
}

// decompress removes gzip compression, if there is any.
func decompress(r io.Reader) (io.Reader, error) {
	buffered := bufio.NewReader(r)
	magic, _ := buffered.Peek(4) // Ignore the error, because the next read will also fail.
	switch {
	case bytes.HasPrefix(magic, []byte{0x1f, 0x8b, 0x08}):
		return gzip.NewReader(buffered)
	case bytes.Equal(magic, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		return nil, invalid("zstd compression is not supported: export the image with gzip or without compression")
	}
	return buffered, nil
}

func damaged(err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok || api.CodeOf(err) == api.CodeInvalid {
		return err
	}
	return invalid("the archive is incomplete or is not an image archive (%w): create one with 'docker save'", err)
}
