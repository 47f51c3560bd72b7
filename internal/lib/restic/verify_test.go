package restic

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// TestLyingIndexesAreRefused plays a node, which has the key. Its pack's header agrees with its index.
func TestLyingIndexesAreRefused(t *testing.T) {
	k := &masterKey{Encrypt: bytes.Repeat([]byte{1}, 32)}
	k.MAC.K, k.MAC.R = k.Encrypt[:16], k.Encrypt[16:]
	encrypt := func(plain []byte) []byte {
		sealed, _ := k.encrypt(plain)
		return sealed
	}
	encoder, _ := zstd.NewWriter(nil)
	blobOf := func(text string) []byte { return encrypt(encoder.EncodeAll([]byte(text), nil)) }
	type upload struct {
		blob  []byte
		entry indexedBlob
		packs []string
		extra string // more keys in the index
	}
	for name, c := range map[string]struct {
		lie  func(*upload)
		want string
	}{
		"honest":        {func(*upload) {}, "<nil>"},
		"junk":          {func(u *upload) { rand.Read(u.blob) }, "doesn't hold"},
		"wrong tag":     {func(u *upload) { u.blob[len(u.blob)-1]++ }, "doesn't hold"},
		"other content": {func(u *upload) { u.blob = blobOf("ORDERS") }, "doesn't hold"},
		"wrong size":    {func(u *upload) { u.entry.Uncompressed++ }, "doesn't hold"},
		"wrong offset":  {func(u *upload) { u.entry.Offset++ }, "doesn't hold"},
		"past the end":  {func(u *upload) { u.entry.Length = 1 << 31 }, "doesn't hold"},
		"padding":       {func(u *upload) { u.blob = append(u.blob, 0) }, "doesn't hold"},
		"old pack":      {func(u *upload) { u.packs = []string{"old"} }, "not new"},
		"twice":         {func(u *upload) { u.packs = []string{"new", "new"} }, "not new"},
		"supersedes":    {func(u *upload) { u.extra = `"supersedes":["old"],` }, "invalid"},
		"repeated key":  {func(u *upload) { u.extra = `"packs":[{"id":"old"}],` }, "invalid"},
	} {
		u := upload{blob: blobOf("orders"), packs: []string{"new"}}
		u.entry = indexedBlob{ID: fmt.Sprintf("%x", sha256.Sum256([]byte("orders"))), Type: "data",
			Length: uint32(len(u.blob)), Uncompressed: 6}
		c.lie(&u)
		header := encrypt(u.entry.appendHeaderEntry(nil))
		var packs []indexedPack
		for _, id := range u.packs {
			packs = append(packs, indexedPack{id, []indexedBlob{u.entry}})
		}
		index := encrypt(slices.Insert(encodeIndex(packs), 1, []byte(u.extra)...))
		err := k.verifyIndex(index, map[string]bool{"new": true}, func(string) ([]byte, error) {
			return binary.LittleEndian.AppendUint32(slices.Concat(u.blob, header), uint32(len(header))), nil
		})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
