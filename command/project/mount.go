package project

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/ociarchive"
)

// walk visits the files, directories and links that the project may read at source, which must contain no links. It
// skips the keys of covered.
func (r *Root) walk(ctx context.Context, source string, covered map[string]bool,
	visit func(file, name string, info fs.FileInfo) error) error {
	return filepath.Walk(source, func(file string, info fs.FileInfo, err error) error {
		name, _ := filepath.Rel(source, file) // Walk only visits what is below source.
		name = filepath.ToSlash(name)
		_, isCovered := covered[name]
		isEntry := name != "." && info != nil
		hidden := isEntry && (isCovered || r.hides(file))
		switch {
		case hidden && info.IsDir():
			return filepath.SkipDir
		case hidden:
			return nil
		case err != nil || ctx.Err() != nil:
			return cmp.Or(err, ctx.Err())
		case isEntry && info.Mode().IsRegular() && r.withholds(file):
			own, err := r.replaceDotEnv(file)
			if err == nil {
				info, err = os.Stat(own)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return visit(own, name, info)
		case info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) == 0: // a regular file, a directory or a link
			return visit(file, name, info)
		case name == ".":
			return errors.New("it is not a regular file or a directory")
		}
		return nil // Programs leave sockets and pipes behind, and create them again.
	})
}

// ChangedSince returns the relative paths of the files at source that were modified after a time, as far as it can read
// them. source must contain no links.
func (r *Root) ChangedSince(ctx context.Context, source string, since time.Time) (names []string) {
	_ = r.walk(ctx, source, nil, func(_, name string, info fs.FileInfo) error {
		if !info.IsDir() && info.ModTime().After(since) {
			names = append(names, name)
		}
		return nil
	})
	return names
}

// PackMount is like PackArtifact for an artifact with a destination. It keeps modes and all links. Secret files are
// empty in the image, and are returned under their relative paths.
//
// inner has the relative paths at which something else is mounted, and whether that is a directory. The image gets a
// mount point for each, because Docker can't create one in a read-only directory.
func (r *Root) PackMount(ctx context.Context, source string,
	inner map[string]bool) (*ociarchive.Archive, []api.SecretFile, error) {
	source, err := r.Resolve(source)
	if err != nil {
		return nil, nil, err
	}
	p := &mountPacker{inner: inner, secrets: secretFiles{marked: r.secret}}
	archive, err := ociarchive.Pack(ctx, func(w io.Writer) error {
		p.archive = tar.NewWriter(w)
		if err := r.walk(ctx, source, inner, p.add); err != nil {
			return err
		}
		if err := p.addMountPoints(); err != nil {
			return err
		}
		return p.archive.Close()
	})
	if err != nil {
		return nil, nil, err
	}
	return archive, p.secrets.files, nil
}

type mountPacker struct {
	archive *tar.Writer
	inner   map[string]bool
	secrets secretFiles
	size    int64
}

func (p *mountPacker) add(file, name string, info fs.FileInfo) error {
	// Owners and write permissions differ between checkouts, and would change the image's digest. So only the owner may
	// write, and the owner is only recorded if not everybody can read the file.
	const othersRead, ownerExecute = 0o004, 0o100
	mode, uid, gid := permissions(info)
	h := &tar.Header{Typeflag: tar.TypeReg, Name: path.Join(ociarchive.ArtifactEntry, name), Mode: int64(mode & 0o755)}
	if mode&othersRead == 0 {
		h.Uid, h.Gid = uid, gid
	}
	switch {
	case info.IsDir():
		h.Typeflag = tar.TypeDir
		return p.archive.WriteHeader(h)
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(file)
		if err != nil {
			return err
		}
		h.Typeflag = tar.TypeSymlink
		h.Linkname = filepath.ToSlash(target)
		return p.archive.WriteHeader(h)
	}
	secret, err := p.secrets.addIfSecret(file, name, info)
	switch {
	case err != nil:
		return err
	case secret != nil:
		if mode&othersRead == 0 || mode&ownerExecute != 0 {
			secret.Mode = fmt.Sprintf("%04o", h.Mode)
			secret.Owner = fmt.Sprintf("%d:%d", h.Uid, h.Gid)
		}
		return p.archive.WriteHeader(h)
	}
	h.Size = info.Size()
	p.size += h.Size
	if p.size > api.MaxLayerSize {
		return &TooLarge{api.FormatBytes(api.MaxLayerSize)}
	}
	return ociarchive.WriteFile(p.archive, h, file, io.Discard)
}

func (p *mountPacker) addMountPoints() error {
	names := slices.Sorted(maps.Keys(p.inner))
	for _, name := range names {
		if slices.ContainsFunc(names, func(outer string) bool { return strings.HasPrefix(name, outer+"/") }) {
			continue
		}
		h := &tar.Header{Typeflag: tar.TypeReg, Name: path.Join(ociarchive.ArtifactEntry, name), Mode: 0o755}
		if p.inner[name] {
			h.Typeflag = tar.TypeDir
		}
		if err := p.archive.WriteHeader(h); err != nil {
			return err
		}
	}
	return nil
}
