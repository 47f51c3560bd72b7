package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

func request(h *Handler, line, body string) *httptest.ResponseRecorder {
	words := strings.Fields(line)
	r := httptest.NewRequest(words[0], words[1], strings.NewReader(body))
	r.Header["Range"] = words[2:]
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func idOf(content string) string { return digest([]byte(content)) }

func TestHandlerStoresFilesInResticsLayout(t *testing.T) {
	dir := t.TempDir()
	h := RepositoryHandler(NewDirectory(dir), "a/b", AppendOnly)
	id := idOf("hello")
	for _, c := range []struct{ line, want string }{
		{"HEAD /config", "404 "},
		{"GET /data/", "200 []"},
		{"DELETE /data/" + id, "200 "},
		{"POST /data/" + id, "200 "},
		{"POST /data/" + id, "200 "},
		{"POST /snapshots/" + id, "200 "},
		{"GET /snapshots/", "200 []"},
		{"GET /data/", `200 [{"name":"` + id + `","size":5}]`},
		{"GET /data/" + id, "200 hello"},
		{"GET /data/" + id + " bytes=1-2", "206 el"},
		{"GET /data/" + id + " bytes=3-", "206 lo"},
		{"POST /locks/" + id, "200 "},
		{"DELETE /locks/" + id, "200 "},
		{"GET /locks/" + id, "404 "},
	} {
		if w := request(h, c.line, "hello"); fmt.Sprint(w.Code, " ", w.Body) != c.want {
			t.Errorf("%s: got %d %s, want %s", c.line, w.Code, w.Body, c.want)
		}
	}
	h.ServeHTTP(httptest.NewRecorder(),
		httptest.NewRequest("POST", "/data/"+idOf(""), iotest.ErrReader(io.ErrClosedPipe)))
	_, err := os.Stat(filepath.Join(dir, "a/b/data", id[:2], id))
	check(t, errors.Join(err, h.Err()))
	if h.Added() != 10 || !slices.Equal(h.Stored("snapshots"), []string{id}) {
		t.Errorf("added %d bytes and the snapshots %q", h.Added(), h.Stored("snapshots"))
	}
	for _, line := range []string{"GET /data/" + idOf(""), "GET /data/" + id + " bytes=2-9"} {
		h = RepositoryHandler(NewDirectory(dir), "a/b", ReadOnly)
		request(h, line, "")
		if !errors.Is(h.Err(), ErrDamaged) {
			t.Errorf("%s: %v", line, h.Err())
		}
	}
}

func TestAttackRepository(t *testing.T) {
	store := NewDirectory(t.TempDir())
	old := idOf("old")
	owner := RepositoryHandler(store, "v/own", FullAccess)
	large := strings.Repeat("x", 1<<20)
	type attack struct {
		access     Access
		line, body string
	}
	attacks := []attack{
		{FullAccess, "POST /config", "new"},
		{ReadOnly, "POST /data/" + idOf("new"), "new"},
		{AppendOnly, "POST /keys/" + idOf("new"), "new"},
		{AppendOnly, "POST /data/" + idOf("other"), "new"},
		{AppendOnly, "POST /locks/" + idOf(large), large},
		{AppendOnly, "POST /manifests/" + idOf("new"), "new"},
		{AppendOnly, "POST /?create=true", ""},
		{AppendOnly, "DELETE /", ""},
		{AppendOnly, "DELETE /locks/../config", ""},
		{AppendOnly, "GET /../other/config", ""},
		{AppendOnly, "GET /locks/a" + strings.Repeat("%2f..", 20) + "/aa", ""},
		{AppendOnly, "GET /config bytes=2-1", ""},
	}
	for _, file := range []string{"/config", "/keys/" + old, "/data/" + old, "/index/" + old, "/snapshots/" + old} {
		request(owner, "POST "+file, "old")
		attacks = append(attacks, attack{AppendOnly, "DELETE " + file, ""}, attack{AppendOnly, "POST " + file, "newer"})
	}
	before, err := store.Files(t.Context(), "v")
	check(t, errors.Join(err, owner.Err()))
	for _, a := range attacks {
		h := RepositoryHandler(store, "v/own", a.access)
		if w := request(h, a.line, a.body); w.Code != http.StatusForbidden || h.Err() == nil {
			t.Errorf("%s: got %d, %v", a.line, w.Code, h.Err())
		}
	}
	if after, err := store.Files(t.Context(), "v"); !slices.Equal(before, after) {
		t.Errorf("the files changed from %v to %v, %v", before, after, err)
	}
	h := RepositoryHandler(store, "v/own", ReadOnly)
	for i := range maxLocks + 1 {
		request(h, "POST /locks/"+idOf(fmt.Sprint(i)), fmt.Sprint(i))
	}
	wantError(t, h.Err(), "too many small files")
}

func TestStoreFailureEndsTheOperation(t *testing.T) {
	h := RepositoryHandler(loopbackS3(t, withKeys(testAddress), func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, 404, "NoSuchBucket", "acme is gone")
	}), "v", AppendOnly)
	wantError(t, h.Run(t.Context(), func(ctx context.Context) error {
		if w := request(h, "HEAD /config", ""); w.Code != 500 || strings.Contains(w.Body.String(), "acme") {
			t.Fatalf("the node got %d %s", w.Code, w.Body)
		}
		<-ctx.Done()
		return ctx.Err()
	}), "NoSuchBucket: acme is gone")
}

func TestNodesCannotUseUpTheDisk(t *testing.T) {
	store := NewDirectory(t.TempDir()).(*directory)
	store.statfs = func(_ string, disk *syscall.Statfs_t) error {
		*disk = syscall.Statfs_t{Bsize: 4096, Blocks: 1000, Bavail: 49}
		return nil
	}
	node := RepositoryHandler(withDataDir(store, t.TempDir()), "v", AppendOnly)
	request(node, "POST /data/"+idOf("new"), "new")
	wantError(t, node.Err(), "no space left")
	prune := RepositoryHandler(store, "v", FullAccess)
	request(prune, "POST /data/"+idOf("new"), "new")
	check(t, prune.Err())
}
