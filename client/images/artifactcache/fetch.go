package artifactcache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"cube/api"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/ociarchive"
)

// maxSize limits a download, and separately what it unpacks to.
const maxSize = api.MaxImageSize

var errNoSpace = errors.New("the node does not have enough disk space")

// fetch is one attempt to create an entry.
type fetch struct {
	Request
	cfg      *Config
	limits   extractionLimits
	reported time.Time
}

// fetch builds the entry in a scratch directory, and renames it once it is verified and on disk.
func (c *Cache) fetch(ctx context.Context, r Request) error {
	scratch, err := c.scratch()
	if err != nil {
		return err
	}
	defer dirtree.Remove(scratch)
	entry := c.Path(r.Job, r.Artifact)
	parent := filepath.Dir(entry)
	f := &fetch{Request: r, cfg: &c.cfg, limits: c.limits, reported: time.Now()}
	download := f.fromURL
	if r.IsLocal() {
		download = f.fromStore
	}
	result, err := f.build(ctx, filepath.Join(scratch, "download"), download)
	if err == nil && r.Extract {
		result, err = f.extractInTurn(ctx, filepath.Join(scratch, "extract"), result)
	}
	if err != nil {
		return err
	}
	if err := syncTree(result); err != nil {
		return err
	}
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	if err := os.Rename(result, entry); err != nil {
		return err
	}
	if err := syncPath(parent); err != nil {
		return err
	}
	if err := syncPath(c.cfg.Dir); err != nil {
		return err
	}
	return syncPath(filepath.Dir(c.cfg.Dir))
}

// extractInTurn waits for other extractions, and then builds a tree from an archive.
func (f *fetch) extractInTurn(ctx context.Context, dir, archive string) (string, error) {
	if !f.limits.turns.TryAcquire(1) {
		f.Progress("waiting to extract artifact " + f.Name)
		if err := f.limits.turns.Acquire(ctx, 1); err != nil {
			return "", err
		}
	}
	defer f.limits.turns.Release(1)
	return f.build(ctx, dir, func(ctx context.Context, t *tree) error { return f.extract(ctx, t, archive) })
}

// build lets fill write a tree in a new directory, and returns the path of the tree's top.
func (f *fetch) build(ctx context.Context, dir string, fill func(context.Context, *tree) error) (string, error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return "", err
	}
	defer root.Close()
	t := &tree{root: root, fetch: f}
	if err := fill(ctx, t); err != nil {
		return "", err
	}
	return filepath.Join(dir, top), t.finish()
}

func (f *fetch) fromStore(ctx context.Context, t *tree) error {
	manifest, err := f.Images.Manifest(ctx, f.Digest)
	if err != nil {
		return err
	}
	if len(manifest.Layers) != 1 {
		return refuse("image %s is not an artifact", api.ShortDigest(f.Digest))
	}
	layer := manifest.Layers[0]
	if err := f.checkRoom(layer.Size); err != nil {
		return err
	}
	blob, err := f.Images.OpenBlob(ctx, f.Digest, layer.Digest)
	if api.CodeOf(err) == api.CodeNotFound {
		return refusal{err}
	}
	if err != nil {
		return err
	}
	defer blob.Close()
	content := f.watch(ctx, "downloading", ociarchive.Verify(blob, layer), layer.Size)
	err = t.addTar(content, ".")
	// The digest is checked at the end. If it is wrong, the transfer is to blame and not the archive.
	_, transferErr := io.Copy(io.Discard, content)
	return cmp.Or(transferErr, err)
}

// checkRoom checks that n more bytes leave room for the agent's state and for logs.
func (f *fetch) checkRoom(n int64) error {
	size, free, err := f.cfg.Disk()
	if err != nil {
		return err
	}
	if usable := free - min(size/10, 1<<30); n > usable {
		return refuse("%w (%s free)", errNoSpace, api.FormatBytes(free))
	}
	return nil
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// watch reports the progress of reading r, and fails once ctx is done or r exceeds maxSize. size is 0 or less if it is
// unknown.
func (f *fetch) watch(ctx context.Context, verb string, r io.Reader, size int64) io.Reader {
	var done int64
	return readerFunc(func(p []byte) (int, error) {
		if err := context.Cause(ctx); err != nil {
			return 0, err
		}
		if err := checkSize(done); err != nil {
			return 0, err
		}
		n, err := r.Read(p)
		done += int64(n)
		if time.Since(f.reported) > time.Second {
			f.reported = time.Now()
			message := fmt.Sprintf("%s artifact %s: %s", verb, f.Name, api.FormatBytes(done))
			if size > 0 {
				message += " of " + api.FormatBytes(size)
			}
			f.Progress(message)
		}
		return n, err
	})
}

func checkSize(n int64) error {
	if n < 0 || n > maxSize { // A sum with a hostile size may have overflowed.
		return refuse("the content is larger than the limit of %s", api.FormatBytes(maxSize))
	}
	return nil
}

// syncTree writes a file or directory to disk. For many files, syncing the whole file system is much faster.
func syncTree(path string) error {
	left := 100 // the number of files from which the whole file system is synced
	err := filepath.WalkDir(path, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.Type() == fs.ModeSymlink {
			return err
		}
		left--
		if left == 0 {
			return filepath.SkipAll
		}
		return syncPath(name)
	})
	if err != nil || left > 0 {
		return err
	}
	return dirtree.Flush(path)
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
