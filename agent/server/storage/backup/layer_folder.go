package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"cube/agent/server/images"
	"cube/internal/lib/ociarchive"
	"cube/internal/protocol/seal"
)

// partSize is the number of a layer's bytes in each of its files. It is part of the format. A part is encrypted as a
// whole, so its size is what a transfer costs in memory.
const partSize = 4 << 20

var errLayerDamaged = errors.New("the layer is damaged")

// layerFolder holds the image layers of all backups that a cluster has written with one key. A layer is stored as the
// files ID.0, ID.1 and so on. restic won't serve here, because cluster backups must work without it.
type layerFolder struct {
	store Store
	key   *seal.Key
	name  string
}

func newLayerFolder(store Store, cluster string, key *seal.Key) layerFolder {
	return layerFolder{store, key, fmt.Sprintf("images/%.8s-%.8s", cluster, keyedDigest(key, "folder"))}
}

func keyedDigest(key *seal.Key, text string) string {
	return digest(key.SealDeterministic("backup layer name", []byte(text)))
}

func layerID(key *seal.Key, l images.Layer) string {
	return keyedDigest(key, l.Namespace+"/"+l.Digest)[:32]
}

// layerIDOf returns the ID of the layer that a file belongs to.
func layerIDOf(file string) string {
	id, _, _ := strings.Cut(path.Base(file), ".")
	return id
}

// parts returns the files that make up a layer.
func (f layerFolder) parts(l images.Layer) (files []File) {
	id := layerID(f.key, l)
	for offset := int64(0); offset < l.Size; offset += partSize {
		files = append(files, File{Name: fmt.Sprintf("%s/%s.%d", f.name, id, len(files)),
			Size: min(partSize, l.Size-offset) + seal.Overhead})
	}
	return files
}

// partLabel ties a part to its name, so that parts can't be swapped.
func partLabel(part File) string { return "backup layer " + part.Name }

func (f layerFolder) list(ctx context.Context) ([]File, error) {
	ctx, cancel := untilStalled(ctx, listTimeout)
	defer cancel()
	return f.store.Files(ctx, f.name)
}

// write stores a layer. If that fails, it deletes the parts that it has written, so that they can't take the space
// that the next backup of the state needs.
func (f layerFolder) write(ctx context.Context, l images.Layer, content io.Reader) error {
	buffer := make([]byte, min(partSize, l.Size))
	var written []string
	for _, part := range f.parts(l) {
		plain := buffer[:part.Size-seal.Overhead]
		_, err := io.ReadFull(content, plain)
		if err != nil {
			err = unreadableLayer{err}
		} else {
			err = f.writePart(ctx, part, plain)
		}
		if err != nil {
			_ = deleteFiles(ctx, f.store, written) // The next attempt replaces what remains.
			return err
		}
		written = append(written, part.Name)
	}
	return nil
}

func (f layerFolder) writePart(ctx context.Context, part File, plain []byte) error {
	ctx, cancel := untilStalled(ctx, transferTimeout)
	defer cancel()
	return f.store.Put(ctx, part.Name, f.key.Seal(partLabel(part), plain))
}

func (f layerFolder) readPart(ctx context.Context, part File) ([]byte, error) {
	ctx, cancel := untilStalled(ctx, transferTimeout)
	defer cancel()
	content, size, err := f.store.Open(ctx, part.Name, 0, 0)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	if size != part.Size {
		return nil, errLayerDamaged
	}
	sealed := make([]byte, size)
	if _, err := io.ReadFull(content, sealed); err != nil {
		return nil, fmt.Errorf("failed to read from the store: %w", err)
	}
	plain, err := f.key.Open(partLabel(part), sealed)
	if err != nil {
		return nil, errLayerDamaged
	}
	return plain, nil
}

// read passes a layer to use, which must check its digest. The store's error takes precedence over that of use.
func (f layerFolder) read(ctx context.Context, l images.Layer, use func(io.Reader) error) error {
	r := &layerReader{ctx: ctx, folder: f, parts: f.parts(l)}
	r.next()
	if r.err != nil {
		return r.err
	}
	err := use(r)
	switch {
	case r.err != nil && r.err != io.EOF:
		return r.err
	case errors.Is(err, ociarchive.ErrDigest):
		return errLayerDamaged
	}
	return err
}

func (f layerFolder) verify(ctx context.Context, l images.Layer) error {
	return f.read(ctx, l, func(r io.Reader) error {
		_, err := io.Copy(io.Discard, ociarchive.Verify(r, l.Blob))
		return err
	})
}

// isLost reports whether an error of layerFolder.read means that another attempt won't help.
func isLost(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errLayerDamaged) }

// layerReader downloads one part at a time.
type layerReader struct {
	ctx    context.Context
	folder layerFolder
	parts  []File // those that remain
	unread []byte
	err    error
}

func (r *layerReader) next() {
	if len(r.parts) == 0 {
		r.err = io.EOF
		return
	}
	r.unread, r.err = r.folder.readPart(r.ctx, r.parts[0])
	r.parts = r.parts[1:]
}

func (r *layerReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		r.next()
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, r.err
}
