package ociarchive

import (
	"archive/tar"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"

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

// Archive is an image that has been read from an archive. It is not safe for concurrent use.
type Archive struct {
	Config       api.Blob
	Architecture string
	api.ImageFacts
	Tags []string // the image's tags in the archive, if any

	layers  []string // digests, base layer first
	partial bool     // some layers were left out on purpose; see Receiver
	// spool holds the content of all files. File names from the archive are never used as paths on disk.
	spool    *spool
	byName   map[string]entry
	byDigest map[string]entry
	unhashed []entry // large files whose digests haven't been needed yet
}

// Read reads an archive that contains exactly one Linux image. The archive and its layers may be compressed with gzip
// or zstd. The content is kept in a temporary file, because an archive's table of contents can come last. The caller
// must close the result. A malformed archive results in api.CodeInvalid. To check the layers as well, call
// Archive.Manifest.
func Read(r io.Reader) (*Archive, error) { return read(r, maxArchiveSize) }

func read(r io.Reader, limit int64) (*Archive, error) {
	a, err := newArchive(limit)
	if err != nil {
		return nil, err
	}
	err = a.unpack(r, limit)
	if err == nil {
		err = a.findImage()
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

func newArchive(limit int64) (*Archive, error) {
	spool, err := newSpool(limit)
	if err != nil {
		return nil, err
	}
	return &Archive{spool: spool, byName: map[string]entry{}, byDigest: map[string]entry{}}, nil
}

// Digest returns the image's digest.
func (a *Archive) Digest() string { return a.Config.Digest }

// Manifest returns the digests and sizes of the image's blobs. It returns api.CodeInvalid if a layer is missing or
// corrupt.
//
// Layers that are listed in known are not checked. This avoids decompressing and hashing them, which takes seconds for
// a typical base image.
func (a *Archive) Manifest(known []api.Blob) (api.ImageManifest, error) {
	m := api.ImageManifest{Config: a.Config}
	for _, digest := range a.layers {
		if i := slices.IndexFunc(known, func(b api.Blob) bool { return b.Digest == digest }); i >= 0 {
			m.Layers = append(m.Layers, known[i])
			continue
		}
		layer, err := a.find(digest)
		if err != nil {
			return m, err
		}
		m.Layers = append(m.Layers, layer.Blob)
	}
	return m, m.Check()
}

// Open returns the uncompressed content of one of the image's blobs. It returns api.CodeInvalid if the blob is missing
// or corrupt.
func (a *Archive) Open(digest string) (*io.SectionReader, error) {
	e, err := a.find(digest)
	if err != nil {
		return nil, err
	}
	return a.spool.open(e), nil
}

// Close deletes the temporary file.
func (a *Archive) Close() { a.spool.close() }

// find hashes files until one has the given digest. It starts with the smallest file, because the layers that change
// most often are usually small.
func (a *Archive) find(digest string) (entry, error) {
	slices.SortFunc(a.unhashed, func(x, y entry) int { return cmp.Compare(x.Size, y.Size) })
	for {
		if e, ok := a.byDigest[digest]; ok {
			return e, nil
		}
		if len(a.unhashed) == 0 && a.partial {
			return entry{}, invalid("layer %s was skipped, but is needed after all: run the command again",
				api.ShortDigest(digest))
		}
		if len(a.unhashed) == 0 {
			return entry{}, invalid("layer %s is missing from the archive or is corrupt", api.ShortDigest(digest))
		}
		e, err := a.spool.hash(a.unhashed[0])
		if err != nil {
			return entry{}, damaged(err)
		}
		a.byDigest[e.Digest] = e
		a.unhashed = a.unhashed[1:]
	}
}

func (a *Archive) unpack(r io.Reader, limit int64) error {
	plain, _, err := new(decompressor).open(r)
	if err != nil {
		return damaged(err)
	}
	// The limit also covers tar headers, which can expand as much as file contents when decompressed.
	input := &io.LimitedReader{R: plain, N: limit}
	files := tar.NewReader(input)
	for range maxEntries + 1 {
		h, err := files.Next()
		if err == nil {
			err = a.add(h, files)
		}
		switch {
		case input.N == 0:
			return tooLarge(limit)
		case err == io.EOF:
			return nil
		case err != nil:
			return damaged(err)
		}
	}
	return invalid("the archive has more than %d entries: it is not an image", maxEntries)
}

func (a *Archive) add(h *tar.Header, content io.Reader) error {
	name := path.Clean(h.Name)
	if !fs.ValidPath(name) || len(name) > maxEntryName {
		return invalid("the archive contains an invalid path: %.80q", h.Name)
	}
	if h.Typeflag != tar.TypeReg {
		return nil // Layers are found by their digests, so there is no need to follow links.
	}
	e, err := a.store(content)
	a.byName[name] = e
	return err
}

// store adds a file to the spool. Files that are small enough to be metadata are hashed right away.
func (a *Archive) store(content io.Reader) (entry, error) {
	e, err := a.spool.store(content)
	if err != nil {
		return e, err
	}
	if e.Size > api.MaxImageConfigSize {
		a.unhashed = append(a.unhashed, e)
		return e, nil
	}
	e, err = a.spool.hash(e)
	if err == nil {
		a.byDigest[e.Digest] = e
	}
	return e, err
}

func tooLarge(limit int64) error {
	return api.Errorf(api.CodeTooLarge, "the archive expands to more than %s", api.FormatBytes(limit))
}

func damaged(err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return err
	}
	if code := api.CodeOf(err); code == api.CodeInvalid || code == api.CodeTooLarge {
		return err
	}
	if IsWindowTooLarge(err) {
		return invalid("the archive is corrupt or needs a zstd window of more than %s: compress it without --long",
			api.FormatBytes(maxZstdWindow))
	}
	return invalid("the archive is incomplete or is not an image archive (%w): create one with 'docker save'", err)
}
