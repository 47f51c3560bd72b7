package restic

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"
)

const (
	minFieldJSON   = 16        // bytes for each comma in an index; denser text would take far more memory to decode
	maxPackContent = 256 << 30 // bytes after decompression; it bounds the work for one pack
	parallelPacks  = 2         // each one is held in memory
)

// VerifyIndexes checks index files from an untrusted writer, before they are added to the repository. They may only
// name the given packs, once each. It reads those packs, which must hold exactly what the indexes say.
//
// restic trusts every index. A forged index could claim that junk is a copy of stored data. That would damage all
// snapshots with that data, and a prune could delete the real copy. Check can't prevent this: it can't be limited to
// some packs, and it only sees an index when all other readers see it too.
func (r Repository) VerifyIndexes(ctx context.Context, indexes iter.Seq2[[]byte, error], packs []string) error {
	unclaimed := map[string]bool{}
	for _, id := range packs {
		unclaimed[id] = true
	}
	return r.open(ctx, nil, func(ctx context.Context, s *session) error {
		key, err := s.masterKey(ctx)
		if err != nil {
			return err
		}
		read := func(id string) ([]byte, error) { return s.relay.request(ctx, http.MethodGet, "data/"+id, nil) }
		for index, err := range indexes {
			if err == nil {
				err = key.verifyIndex(index, unclaimed, read)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// verifyIndex also removes the index's packs from unclaimed.
func (k *masterKey) verifyIndex(file []byte, unclaimed map[string]bool, read func(id string) ([]byte, error)) error {
	packs, err := k.parseIndex(file)
	if err != nil {
		return fmt.Errorf("an index is invalid: %w", err)
	}
	for _, p := range packs {
		if !unclaimed[p.ID] {
			return fmt.Errorf("an index names pack %.8q, which is not new", p.ID)
		}
		delete(unclaimed, p.ID)
	}
	var all errgroup.Group
	all.SetLimit(parallelPacks)
	for _, p := range packs {
		all.Go(func() error {
			content, err := read(p.ID)
			if err == nil && !k.packMatches(content, p.Blobs) {
				return fmt.Errorf("pack %.8s doesn't hold what its index says", p.ID)
			}
			return err
		})
	}
	return all.Wait()
}

func (k *masterKey) parseIndex(file []byte) ([]indexedPack, error) {
	text, err := k.decodeFile(file)
	if err != nil {
		return nil, err
	}
	packs, ok := decodeIndex(text)
	if !ok {
		return nil, errors.New("no known version of restic writes this format: check the node and its restic")
	}
	return packs, nil
}

// decodeIndex only accepts the exact text that restic writes. Other JSON can be read in several ways, for example if a
// key is repeated.
func decodeIndex(text []byte) (packs []indexedPack, ok bool) {
	tooDense := bytes.Count(text, []byte(",")) > len(text)/minFieldJSON
	if tooDense {
		return nil, false
	}
	var index struct{ Packs []indexedPack }
	if err := json.Unmarshal(text, &index); err != nil {
		return nil, false
	}
	canonical := bytes.Equal(bytes.TrimSuffix(text, []byte("\n")), encodeIndex(index.Packs))
	return index.Packs, canonical
}

// packMatches reports whether a pack consists of the blobs, a header that lists them, and the header's length. It
// overwrites the pack.
func (k *masterKey) packMatches(pack []byte, blobs []indexedBlob) bool {
	decoder := newDecoder()
	defer decoder.Close()
	slices.SortFunc(blobs, func(a, b indexedBlob) int { return cmp.Compare(a.Offset, b.Offset) })
	var want []byte
	rest, content := pack, int64(0)
	buffer := make([]byte, 32<<10)
	for _, b := range blobs {
		content += int64(b.Uncompressed)
		if content > maxPackContent {
			return false
		}
		if int64(b.Offset) != int64(len(pack)-len(rest)) || int64(b.Length) > int64(len(rest)) {
			return false
		}
		if !k.blobMatches(rest[:b.Length], b, decoder, buffer) {
			return false
		}
		rest = rest[b.Length:]
		want = b.appendHeaderEntry(want)
	}
	size := len(rest) - 4
	if len(blobs) == 0 || size < 0 || binary.LittleEndian.Uint32(rest[size:]) != uint32(size) {
		return false
	}
	header, err := k.decrypt(rest[:size])
	return err == nil && bytes.Equal(header, want)
}

func (k *masterKey) blobMatches(sealed []byte, b indexedBlob, decoder *zstd.Decoder, buffer []byte) bool {
	plain, err := k.decrypt(sealed)
	if err != nil {
		return false
	}
	if b.Type != "data" && b.Type != "tree" {
		return false
	}
	content, want := io.Reader(bytes.NewReader(plain)), int64(len(plain))
	if b.Uncompressed > 0 { // A restore computes the offsets in a file from this length.
		if decoder.Reset(content) != nil {
			return false
		}
		content, want = decoder, int64(b.Uncompressed)
	}
	sum := sha256.New()
	size, err := io.CopyBuffer(sum, io.LimitReader(content, want+1), buffer)
	return err == nil && size == want && hex.EncodeToString(sum.Sum(nil)) == b.ID
}
