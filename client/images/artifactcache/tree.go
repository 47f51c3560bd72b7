package artifactcache

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"

	"cube/api"
	"cube/internal/lib/ociarchive"
)

const (
	top = ociarchive.ArtifactEntry

	maxEntries = 200_000 // a large node_modules has half as many
	maxLinks   = 20_000  // they are kept in memory
	maxPath    = 1024
	maxDepth   = 64
	entryCost  = 4096 // the disk space that even an empty entry may take

	zipFileSignature    = "PK\x03\x04" // begins each file in a zip archive, and so the archive itself
	zipListingSignature = "PK\x01\x02" // begins each entry in its table of contents
)

// tree writes a file or directory named top. Everyone can read and run its files, because the task's user is unknown
// and many archives have no permissions. Unlike package filecopy, it has limits, and refuses what it can't reproduce.
// For the exception, see api.Artifact.KeepsModes.
type tree struct {
	root    *os.Root
	fetch   *fetch
	size    int64
	entries int
	links   []symlink // created last, so that nothing is written through one
}

type symlink struct{ name, target string }

// extract unpacks an archive, whose format it recognizes by the content.
func (f *fetch) extract(ctx context.Context, t *tree, archive string) error {
	file, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := t.addDir(top); err != nil {
		return err
	}
	watch := func(r io.Reader) io.Reader { return f.watch(ctx, "extracting", r, 0) }
	magic := make([]byte, 4)
	if _, err := file.ReadAt(magic, 0); err != nil {
		return badArchive(err)
	}
	if string(magic) == zipFileSignature {
		return badArchive(t.addZip(file, watch))
	}
	plain, err := ociarchive.Decompress(file, f.limits.zstdWindow)
	if err != nil {
		return badArchive(err)
	}
	err = t.addTar(watch(plain), top)
	if ociarchive.IsWindowTooLarge(err) {
		return refuse("the archive's zstd window exceeds this node's limit of %s: compress it without --long",
			api.FormatBytes(f.limits.zstdWindow))
	}
	return err
}

func badArchive(err error) error {
	if err == nil || isRefusal(err) {
		return err
	}
	return refuse("not a valid zip, tar, tar.gz or tar.zst archive (%w)", err)
}

func (t *tree) addTar(r io.Reader, dir string) error {
	archive := tar.NewReader(r)
	for {
		h, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = t.add(dir, h, archive)
		}
		if err != nil {
			return badArchive(err)
		}
	}
}

// zipFile limits how much is read from a file. Entries can overlap, so its size is no limit.
type zipFile struct {
	io.ReaderAt
	left int64
	// headersLeft limits the entries in the table of contents. A short one takes five times its size in memory.
	// The count misses the few that are split between two reads.
	headersLeft int
}

func (z *zipFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := z.ReaderAt.ReadAt(p, offset)
	z.left -= int64(len(p))
	z.headersLeft -= bytes.Count(p[:n], []byte(zipListingSignature))
	if z.left < 0 || z.headersLeft < 0 {
		return 0, refuse("the zip archive has too many entries for this node: use a tar archive")
	}
	return n, err
}

func (t *tree) addZip(file *os.File, watch func(io.Reader) io.Reader) error {
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	limited := &zipFile{ReaderAt: file, left: t.fetch.limits.zipList, headersLeft: maxEntries}
	archive, err := zip.NewReader(limited, size)
	if err != nil {
		return err
	}
	limited.left = 2 * size
	limited.headersLeft = math.MaxInt // The files may be zip archives themselves.
	var current io.ReadCloser
	content := watch(readerFunc(func(p []byte) (int, error) { return current.Read(p) }))
	for _, entry := range archive.File {
		var target []byte
		current, err = entry.Open()
		if err == nil && entry.Mode().Type() == fs.ModeSymlink {
			target, err = io.ReadAll(io.LimitReader(content, maxPath+1))
		}
		if err != nil {
			return err
		}
		h, err := tar.FileInfoHeader(entry.FileInfo(), string(target))
		if err != nil {
			return err
		}
		h.Name = entry.Name
		addErr := t.add(top, h, content)
		closeErr := current.Close()
		if err := cmp.Or(addErr, closeErr); err != nil {
			return err
		}
	}
	return nil
}

// add creates an archive's entry in dir.
func (t *tree) add(dir string, h *tar.Header, content io.Reader) error {
	name := path.Join(dir, h.Name)
	switch {
	case h.Typeflag == tar.TypeXGlobalHeader: // 'git archive' stores the commit in one
		return nil
	case !filepath.IsLocal(h.Name) || !strings.HasPrefix(name+"/", top+"/"):
		return refuse("the archive's entry %.80q leads out of its directory", h.Name)
	case max(len(h.Name), len(h.Linkname)) > maxPath || strings.Count(name, "/") > maxDepth:
		return refuse("the archive's entry %.80q has a path that is too long", h.Name)
	}
	err := t.count()
	if err == nil {
		err = t.addDir(path.Dir(name))
	}
	if err == nil {
		err = t.create(dir, name, h, content)
	}
	if err == nil && t.fetch.KeepsModes() {
		err = t.setPermissions(name, h)
	}
	if err != nil && !isRefusal(err) {
		return refuse("cannot extract %.80q: %w", h.Name, cmp.Or(errors.Unwrap(err), err))
	}
	return err
}

func (t *tree) create(dir, name string, h *tar.Header, content io.Reader) error {
	switch h.Typeflag {
	case tar.TypeDir:
		return t.addDir(name)
	case tar.TypeReg, tar.TypeGNUSparse:
		return t.addFile(name, content, h.Size)
	case tar.TypeLink:
		if !filepath.IsLocal(h.Linkname) {
			return badLink(h.Name)
		}
		return t.root.Link(path.Join(dir, h.Linkname), name)
	case tar.TypeSymlink:
		relative, below := strings.CutPrefix(name, top+"/")
		if !below { // Mounting this link would mount its target.
			return badLink(h.Name)
		}
		// Clone the target, because it may be part of a much larger string that would otherwise stay in memory.
		t.links = append(t.links, symlink{relative, strings.Clone(h.Linkname)})
		return nil
	}
	return errors.New("it is not a file, a directory or a link")
}

// setPermissions only sets the owner if the agent is root. The agent must stay able to sync and remove the entry.
func (t *tree) setPermissions(name string, h *tar.Header) error {
	mode := fs.FileMode(h.Mode)&0o755 | 0o400
	switch h.Typeflag {
	case tar.TypeSymlink:
		return nil
	case tar.TypeDir:
		mode |= 0o700
	}
	if os.Geteuid() == 0 {
		if err := t.root.Lchown(name, h.Uid, h.Gid); err != nil {
			return err
		}
	}
	return t.root.Chmod(name, mode)
}

func badLink(name string) error {
	return refuse("the archive's link %.80q is invalid or leads out of its directory", name)
}

func (t *tree) count() error {
	t.entries++
	if t.entries > maxEntries || len(t.links) > maxLinks {
		return refuse("the archive has more than %d entries or %d links", maxEntries, maxLinks)
	}
	return t.fetch.checkRoom(entryCost)
}

// addDir also creates and counts the parents that the archive doesn't list.
func (t *tree) addDir(name string) error {
	if _, err := t.root.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := t.count(); err != nil {
		return err
	}
	if err := t.addDir(path.Dir(name)); err != nil {
		return err
	}
	if err := t.root.Mkdir(name, 0o700); err != nil {
		return err
	}
	return t.root.Chmod(name, 0o755) // Chmod ignores the umask.
}

// addFile only uses the announced size to fail early.
func (t *tree) addFile(name string, content io.Reader, announced int64) error {
	if err := checkSize(t.size + announced); err != nil {
		return err
	}
	if err := t.fetch.checkRoom(announced); err != nil {
		return err
	}
	file, err := t.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, readerFunc(func(p []byte) (int, error) {
		n, err := content.Read(p)
		t.size += int64(n)
		if err := checkSize(t.size); err != nil {
			return n, err
		}
		if err := t.fetch.checkRoom(int64(n)); err != nil {
			return n, err
		}
		return n, err
	}))
	if err == nil {
		err = file.Chmod(0o555)
	}
	closeErr := file.Close()
	return cmp.Or(err, closeErr)
}

// finish creates the symbolic links. It follows them once all exist, because harmless links can add up to an escape.
func (t *tree) finish() error {
	if len(t.links) == 0 {
		return nil
	}
	dir, err := t.root.OpenRoot(top)
	if err != nil {
		return badArchive(err)
	}
	defer dir.Close()
	for _, l := range t.links {
		if dir.Symlink(l.target, l.name) != nil {
			return badLink(l.name)
		}
	}
	if t.fetch.KeepsModes() { // Only a container follows these links, within its own files.
		return nil
	}
	for _, l := range t.links {
		if _, err := dir.Stat(l.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return badLink(l.name)
		}
	}
	return nil
}
