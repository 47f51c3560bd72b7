package ociarchive

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"cube/api"
)

// ArtifactEntry is the name of the file or directory in the only layer of an artifact's image.
const ArtifactEntry = "artifact"

// PackArtifact turns a file or directory into an image. The digest only depends on names and content, not on times,
// owners or permissions, so it is the same on every computer. Entries of a directory are left out if omit returns true
// for their relative path. The caller must close the result.
func PackArtifact(ctx context.Context, source string, omit func(name string) bool) (*Archive, error) {
	return Pack(ctx, func(w io.Writer) error { return writeArtifact(w, source, omit) })
}

// Pack returns an image that isn't a container, with one layer from each function. The caller must close it.
func Pack(ctx context.Context, layers ...func(io.Writer) error) (*Archive, error) {
	a, err := newArchive(maxArchiveSize)
	if err != nil {
		return nil, err
	}
	a.Architecture = api.ArtifactArchitecture
	for i := 0; i < len(layers) && err == nil; i++ {
		err = a.addLayer(ctx, layers[i])
	}
	if err == nil {
		const format = `{"architecture":%q,"os":"linux","rootfs":{"type":"layers","diff_ids":["%s"]}}`
		config := fmt.Appendf(nil, format, a.Architecture, strings.Join(a.layers, `","`))
		a.Config, err = a.addBlob(bytes.NewReader(config))
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	return a, nil
}

func (a *Archive) addLayer(ctx context.Context, write func(io.Writer) error) error {
	r, w := io.Pipe()
	defer r.Close()
	stop := context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	defer stop()
	go func() { w.CloseWithError(write(w)) }()
	layer, err := a.addBlob(r)
	a.layers = append(a.layers, layer.Digest)
	return err
}

func (a *Archive) addBlob(content io.Reader) (api.Blob, error) {
	e, err := a.spool.store(content)
	if err != nil {
		return api.Blob{}, err
	}
	e, err = a.spool.hash(e)
	a.byDigest[e.Digest] = e
	return e.Blob, err
}

func writeArtifact(w io.Writer, source string, omit func(string) bool) error {
	archive := tar.NewWriter(w)
	var size int64
	err := filepath.Walk(source, func(file string, info fs.FileInfo, err error) error {
		name, _ := filepath.Rel(source, file) // Walk only visits what is below source.
		name = filepath.ToSlash(name)
		omitted := name != "." && info != nil && omit(name)
		switch {
		case omitted && info.IsDir():
			return filepath.SkipDir
		case omitted:
			return nil
		case err != nil:
			return err
		}
		size += info.Size()
		if size > api.MaxLayerSize {
			return fmt.Errorf("it is larger than %s", api.FormatBytes(api.MaxLayerSize))
		}
		return writeArtifactEntry(archive, file, name, info)
	})
	if err != nil {
		return err
	}
	return archive.Close()
}

func writeArtifactEntry(archive *tar.Writer, file, name string, info fs.FileInfo) error {
	h := &tar.Header{Typeflag: tar.TypeDir, Name: path.Join(ArtifactEntry, name), Mode: 0o755}
	switch {
	case info.IsDir():
		return archive.WriteHeader(h)
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(file)
		if err != nil {
			return err
		}
		h.Typeflag = tar.TypeSymlink
		h.Linkname = filepath.ToSlash(target)
		if filepath.IsAbs(target) || !filepath.IsLocal(path.Join(path.Dir(name), h.Linkname)) {
			return fmt.Errorf("the link %q is absolute or leads out of the directory: replace it with a copy", name)
		}
		return archive.WriteHeader(h)
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file or a directory", file)
	}
	h.Typeflag = tar.TypeReg
	h.Size = info.Size()
	return WriteFile(archive, h, file, io.Discard)
}

// WriteFile adds a regular file to a layer, and also writes its content to tee.
func WriteFile(archive *tar.Writer, h *tar.Header, file string, tee io.Writer) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := archive.WriteHeader(h); err != nil {
		return err
	}
	n, err := io.Copy(archive, io.TeeReader(f, tee))
	grew := errors.Is(err, tar.ErrWriteTooLong)
	shrank := err == nil && n < h.Size
	if grew || shrank {
		return fmt.Errorf("%s changed while it was read: try again", file)
	}
	return err
}
