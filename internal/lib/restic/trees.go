package restic

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"github.com/klauspost/compress/zstd"
)

// packSize is when a pack is full. It is restic's default.
const packSize = 16 << 20

// trees reads and adds trees, which are restic's listings of directories. It is for one goroutine.
type trees struct {
	relay   *relay
	key     *masterKey
	decoder *zstd.Decoder
	encoder *zstd.Encoder
	stored  map[string]storedTree // by ID

	pack  []byte // the one that is being filled
	blobs []indexedBlob
	added []indexedPack
}

type storedTree struct {
	pack string
	indexedBlob
}

// listing maps the names in a directory to their nodes, which keep the text that restic has given them.
type listing map[string]json.RawMessage

// openTrees reads the repository's indexes. The caller must call close.
func openTrees(ctx context.Context, r *relay, key *masterKey) (*trees, error) {
	t := &trees{relay: r, key: key, stored: map[string]storedTree{}}
	files, err := r.list(ctx, "index/")
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		var index struct{ Packs []indexedPack }
		if err := readFile(ctx, r, key, "index/"+file.Name, &index); err != nil {
			return nil, err
		}
		for _, p := range index.Packs {
			for _, b := range p.Blobs {
				if b.Type == "tree" {
					t.stored[b.ID] = storedTree{p.ID, b}
				}
			}
		}
	}
	t.decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // The options are valid.
	t.encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(512<<10))
	return t, nil
}

func (t *trees) close() { t.decoder.Close() }

// readFile decodes an index or a snapshot.
func readFile(ctx context.Context, r *relay, key *masterKey, name string, v any) error {
	file, err := r.request(ctx, http.MethodGet, name, nil)
	if err != nil {
		return err
	}
	text, err := key.decodeFile(file)
	if err == nil {
		err = json.Unmarshal(text, v)
	}
	if err != nil {
		return fmt.Errorf("%w: %.20s: %v", ErrDamaged, name, err)
	}
	return nil
}

// read returns a tree that the repository had when it was opened.
func (t *trees) read(ctx context.Context, id string) (listing, error) {
	at, ok := t.stored[id]
	if !ok {
		return nil, fmt.Errorf("%w: no index has tree %.8s", ErrDamaged, id)
	}
	blob, err := t.relay.readPart(ctx, "data/"+at.pack, int64(at.Offset), int64(at.Length))
	if err != nil {
		return nil, err
	}
	text, err := t.key.decrypt(blob)
	if err == nil && at.Uncompressed > 0 {
		text, err = t.decoder.DecodeAll(text, make([]byte, 0, at.Uncompressed))
	}
	if err != nil || idOf(text) != id {
		return nil, fmt.Errorf("%w: the content of pack %.8s has changed", ErrDamaged, at.pack)
	}
	return parseTree(text)
}

func parseTree(text []byte) (listing, error) {
	var tree struct{ Nodes []json.RawMessage }
	if err := json.Unmarshal(text, &tree); err != nil {
		return nil, err
	}
	l := make(listing, len(tree.Nodes))
	for _, raw := range tree.Nodes {
		var n struct{ Name string }
		if err := json.Unmarshal(raw, &n); err != nil {
			return nil, err
		}
		name, err := strconv.Unquote(`"` + n.Name + `"`) // see node.Name
		if err != nil {
			return nil, err
		}
		l[name] = raw
	}
	return l, nil
}

// add returns the ID of a tree whose nodes are sorted by name. The repository only has it after flush.
func (t *trees) add(ctx context.Context, nodes []json.RawMessage) (id string, _ error) {
	text := []byte(`{"nodes":[`)
	for i, n := range nodes {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, n...)
	}
	text = append(text, "]}\n"...)
	id = idOf(text)
	if _, known := t.stored[id]; known {
		return id, nil
	}
	blob, err := t.key.encrypt(t.encoder.EncodeAll(text, nil))
	if err != nil {
		return "", err
	}
	t.stored[id] = storedTree{}
	t.blobs = append(t.blobs, indexedBlob{ID: id, Type: "tree", Offset: uint32(len(t.pack)), Length: uint32(len(blob)),
		Uncompressed: uint32(len(text))})
	t.pack = append(t.pack, blob...)
	if len(t.pack) >= packSize {
		return id, t.writePack(ctx)
	}
	return id, nil
}

func (t *trees) writePack(ctx context.Context) error {
	var entries []byte
	for _, b := range t.blobs {
		entries = b.appendHeaderEntry(entries)
	}
	header, err := t.key.encrypt(entries)
	if err != nil {
		return err
	}
	pack := binary.LittleEndian.AppendUint32(append(t.pack, header...), uint32(len(header)))
	t.added = append(t.added, indexedPack{idOf(pack), t.blobs})
	t.pack, t.blobs = nil, nil
	return t.write(ctx, "data/", pack)
}

// flush stores the added trees, and an index of them.
func (t *trees) flush(ctx context.Context) error {
	if len(t.blobs) > 0 {
		if err := t.writePack(ctx); err != nil {
			return err
		}
	}
	if len(t.added) == 0 {
		return nil
	}
	index, err := t.key.encrypt(encodeIndex(t.added))
	if err != nil {
		return err
	}
	return t.write(ctx, "index/", index)
}

func (t *trees) write(ctx context.Context, folder string, content []byte) error {
	_, err := t.relay.request(ctx, http.MethodPost, folder+idOf(content), content)
	return err
}

func idOf(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}
