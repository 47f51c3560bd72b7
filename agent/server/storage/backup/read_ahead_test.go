package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"
)

// meteredStore counts downloads.
type meteredStore struct {
	Store
	requests, bytes int64
}

func (m *meteredStore) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	content, size, err := m.Store.Open(ctx, name, offset, length)
	m.requests++
	m.bytes += min(length, size-offset)
	return content, size, err
}

func TestReadAhead(t *testing.T) {
	const packs, blobs, blobSize, memory = 16, 1000, 250, 1 << 20 // The memory holds a quarter of the packs.
	random := rand.NewChaCha8([32]byte{})
	directory, content := NewDirectory(t.TempDir()), make([][]byte, packs)
	for i := range content {
		content[i] = make([]byte, blobs*blobSize)
		random.Read(content[i])
		check(t, directory.Put(t.Context(), fmt.Sprint(i), content[i]))
	}
	shuffled := rand.New(random).Perm(blobs)
	for _, c := range []struct {
		name               string
		reads, maxRequests int
		blob               func(read int) (pack, blob int)
	}{
		{"one backup", packs * blobs, 2 * packs, func(i int) (int, int) { return i / blobs, i % blobs }},
		{"renamed files", packs * blobs, 3 * packs, func(i int) (int, int) { return i / blobs, shuffled[i%blobs] }},
		{"many backups", packs * blobs, 12 * packs, func(i int) (int, int) { return i % packs, i / packs }},
		{"one file of each pack", packs, packs, func(i int) (int, int) { return i, blobs / 2 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			store := &meteredStore{Store: directory}
			r := newReadAhead(store, memory)
			for i := range c.reads {
				pack, blob := c.blob(i)
				from, size, err := r.Open(t.Context(), fmt.Sprint(pack), int64(blob*blobSize), blobSize)
				check(t, err)
				got, err := io.ReadAll(from)
				check(t, err)
				if !bytes.Equal(got, content[pack][blob*blobSize:][:blobSize]) || size != blobs*blobSize {
					t.Fatalf("blob %d of pack %d is wrong", blob, pack)
				}
				if r.held > memory {
					t.Fatalf("it holds %d bytes", r.held)
				}
			}
			maxBytes := min(c.reads*(2*blobSize+requestWorth), 2*packs*blobs*blobSize)
			if store.requests > int64(c.maxRequests) || store.bytes > int64(maxBytes) {
				t.Errorf("got %d requests for %d bytes, want at most %d for %d", store.requests, store.bytes,
					c.maxRequests, maxBytes)
			}
		})
	}
}

func TestReadAheadLetsTheHandlerFindDamage(t *testing.T) {
	id, store := digest(nil), NewDirectory(t.TempDir())
	check(t, store.Put(t.Context(), "r/data/"+id[:2]+"/"+id, []byte("short")))
	for _, c := range []struct{ id, byteRange, want string }{
		{id, "bytes=2-9", "is incomplete"},
		{id, "bytes=900000-900009", "is incomplete"},
		{digest([]byte("other")), "bytes=0-1", "is missing"},
	} {
		h := RepositoryHandler(WithReadAhead(store), "r", ReadOnly)
		request := httptest.NewRequest(http.MethodGet, "/data/"+c.id, nil)
		request.Header.Set("Range", c.byteRange)
		h.ServeHTTP(httptest.NewRecorder(), request)
		wantError(t, h.Err(), c.want)
	}
}
