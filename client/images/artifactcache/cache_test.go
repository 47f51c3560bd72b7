package artifactcache

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/ociarchive"
)

type node struct {
	*Cache
	t           *testing.T
	allocations string
	downloads   atomic.Int32
}

func newNode(t *testing.T) *node {
	n := &node{t: t, allocations: t.TempDir()}
	n.Cache = Open(Config{
		Dir:   t.TempDir(),
		Links: func() ([]string, error) { return filepath.Glob(n.allocations + "/*/*") },
		Disk:  func() (int64, int64, error) { return 100 << 30, 5 << 30, nil },
	})
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *node) handle(content []byte, h http.HandlerFunc) Request {
	s := httptest.NewServer(h)
	n.t.Cleanup(s.Close)
	dial := func(context.Context, netip.AddrPort) (net.Conn, error) {
		return net.Dial("tcp", s.Listener.Addr().String())
	}
	network := func() (Dial, func(), error) { return dial, func() {}, nil }
	return Request{Job: "web", Progress: func(string) {}, Network: network, Artifact: api.Artifact{Name: "app",
		Source: "http://192.0.2.1/hunter2?token=hunter2", SHA256: fmt.Sprintf("%x", sha256.Sum256(content))}}
}

func (n *node) serve(content []byte) Request {
	return n.handle(content, func(w http.ResponseWriter, _ *http.Request) {
		n.downloads.Add(1)
		_, _ = w.Write(content)
	})
}

func (n *node) start(allocation string, r Request) error {
	return n.Link(n.t.Context(), r, filepath.Join(n.allocations, allocation))
}

func (n *node) expectFile(name, want string) {
	n.t.Helper()
	name = filepath.Join(n.allocations, name)
	got, err := os.ReadFile(name)
	must(n.t, err)
	if info, _ := os.Stat(name); string(got) != want || info.Mode() != 0o555 {
		n.t.Errorf("%s has mode %v and content %q, want %q", name, info.Mode(), got, want)
	}
}

func (n *node) expectFailure(r Request, permanent bool, want string) {
	n.t.Helper()
	err := n.start("failed", r)
	if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "hunter2") ||
		errors.As(err, new(*driver.StartError)) != permanent {
		n.t.Errorf("got %T %[1]v, want %q", err, want)
	}
	if left, _ := filepath.Glob(n.cfg.Dir + "/*/*"); len(left) > 0 {
		n.t.Errorf("left behind: %v", left)
	}
}

func TestOneDownloadForEachNamespace(t *testing.T) {
	n := newNode(t)
	r := n.serve([]byte("code"))
	var starts sync.WaitGroup
	for i := range 50 {
		starts.Go(func() {
			if err := n.start(fmt.Sprint(i), r); err != nil {
				t.Error(err)
			}
		})
	}
	starts.Wait()
	n.expectFile("49/app", "code")
	r.Job = api.QualifiedName("shop", "web")
	must(t, n.start("shop", r))
	if got := n.downloads.Load(); got != 2 {
		t.Errorf("%d downloads for two namespaces", got)
	}
}

func TestWrongChecksumIsDownloadedOnceForEachVersion(t *testing.T) {
	n := newNode(t)
	r := n.serve([]byte("code"))
	actual := r.SHA256
	r.SHA256 = strings.Repeat("0", 64)
	for _, r.Version = range []uint64{1, 1, 1, 2} {
		n.expectFailure(r, true, "expected "+r.SHA256+", got "+actual)
	}
	if got := n.downloads.Load(); got != 2 {
		t.Errorf("%d downloads for two versions", got)
	}
}

func TestHostileServers(t *testing.T) {
	for _, c := range []struct {
		status        int
		header, value string
		permanent     bool
		want          string
	}{
		{302, "Location", "http://127.0.0.2/hunter2", true, "127.0.0.2 is a loopback"},
		{302, "Location", "http://[::ffff:127.0.0.2]/", true, "127.0.0.2 is a loopback"},
		{302, "Location", "/hunter2", true, "redirects"},
		{302, "Location", "http://%hunter2", false, "invalid"},
		{404, "Server", "x", true, "HTTP 404"},
		{200, "Content-Length", "99999999999", true, "larger than the limit"},
		{200, "Content-Length", "5000000000", true, "disk space"},
	} {
		n := newNode(t)
		n.expectFailure(n.handle(nil, func(w http.ResponseWriter, r *http.Request) {
			if r.Referer() != "" {
				t.Errorf("the redirect reveals %s", r.Referer())
			}
			w.Header().Set(c.header, c.value)
			w.WriteHeader(c.status)
		}), c.permanent, c.want)
	}
}

// tarOf leaves out the content of files, so the archive is cut off if one has a size.
func tarOf(headers ...tar.Header) []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	w := tar.NewWriter(z)
	for _, h := range headers {
		_ = w.WriteHeader(&h)
	}
	w.Close()
	z.Close()
	return b.Bytes()
}

func zipOf(name string, mode fs.FileMode, content string) []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	h := &zip.FileHeader{Name: name, Method: zip.Deflate}
	h.SetMode(mode)
	w, _ := z.CreateHeader(h)
	_, _ = io.WriteString(w, content)
	z.Close()
	return b.Bytes()
}

func link(name, target string) tar.Header {
	return tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target}
}

func TestExtract(t *testing.T) {
	for content, archive := range map[string][]byte{
		"code": zipOf("bin/run", 0o600, "code"),
		"": tarOf(tar.Header{Name: "./"}, link("./bin/run", "../lib/b"), tar.Header{Name: "./lib/a", Mode: 0o4777},
			tar.Header{Typeflag: tar.TypeLink, Name: "./lib/b", Linkname: "./lib/a"}),
	} {
		n := newNode(t)
		r := n.serve(archive)
		r.Extract = true
		must(t, n.start("a", r))
		n.expectFile("a/app/bin/run", content)
	}
}

func TestHostileArchives(t *testing.T) {
	for want, archives := range map[string][][]byte{
		"leads out": {
			tarOf(tar.Header{Name: "../x"}), tarOf(tar.Header{Name: "/x"}), zipOf("a/../../x", 0o644, ""),
			tarOf(link("a", "/etc")), tarOf(link(".", "/")), zipOf("a", fs.ModeSymlink, "../x"),
			tarOf(link("a", "b/.."), link("b", ".")), tarOf(link("a", ".."), tar.Header{Name: "a/x"}),
			tarOf(tar.Header{Typeflag: tar.TypeLink, Name: "a", Linkname: "/etc/passwd"}),
		},
		"larger than the limit": {tarOf(tar.Header{Name: "a", Size: 11 << 30})},
		"disk space":            {tarOf(tar.Header{Name: "a", Size: 6 << 30})},
		"unexpected EOF":        {tarOf(tar.Header{Name: "a", Size: 9999})},
		"not a file":            {tarOf(tar.Header{Typeflag: tar.TypeBlock, Name: "sda"})},
		"too long":              {tarOf(tar.Header{Name: strings.Repeat("a/", 100)})},
		"not a valid zip":       {[]byte("<html>"), nil},
	} {
		for _, archive := range archives {
			n := newNode(t)
			r := n.serve(archive)
			r.Extract = true
			n.expectFailure(r, true, want)
		}
	}
}

// store serves an image with one layer.
type store struct{ pushed, sent []byte }

func (s store) Manifest(context.Context, string) (*api.ImageManifest, error) {
	return &api.ImageManifest{Layers: []api.Blob{ociarchive.BlobOf(s.pushed)}}, nil
}

func (s store) OpenBlob(context.Context, string, string) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(s.sent)), nil
}

func TestImagesAreNotTrusted(t *testing.T) {
	layer := func(h tar.Header) []byte {
		r, _ := gzip.NewReader(bytes.NewReader(tarOf(h)))
		plain, _ := io.ReadAll(r)
		return plain
	}
	r := Request{Job: "web", Progress: func(string) {},
		Artifact: api.Artifact{Name: "app", Source: "app", Digest: ociarchive.BlobOf(nil).Digest}}
	r.Images = store{layer(link(top, "/")), layer(link(top, "/"))}
	newNode(t).expectFailure(r, true, "leads out")
	r.Images = store{layer(tar.Header{Name: top + "/a"}), layer(tar.Header{Name: top + "/b"})}
	newNode(t).expectFailure(r, false, "wrong digest")
}

func TestCleanupKeepsWhatIsLinked(t *testing.T) {
	n := newNode(t)
	used, old := n.serve([]byte("used")), n.serve([]byte("old"))
	must(t, errors.Join(n.start("a", used), n.start("b", old), os.RemoveAll(n.allocations+"/b")))
	partial, err := n.scratch()
	must(t, err)

	n.Cache = Open(n.cfg)
	if _, err := os.Stat(partial); err == nil {
		t.Error("a partial download has survived the restart")
	}
	if unused, err := n.UnusedImages(t.Context()); len(unused) != 1 || unused[0].ID != old.CacheKey("default") {
		t.Errorf("unused: %v, %v", unused, err)
	}
	if err := n.RemoveImage(t.Context(), used.CacheKey("default")); !errors.Is(err, errInUse) {
		t.Errorf("removing a used entry: %v", err)
	}

	n.cfg.Disk = func() (int64, int64, error) { // The disk is full until the old entry is gone.
		if _, err := os.Stat(n.Path("web", old.Artifact)); err == nil {
			return 1 << 30, 0, nil
		}
		return 1 << 30, 1 << 29, nil
	}
	must(t, n.start("c", n.serve([]byte("new"))))
	n.expectFile("a/app", "used")
}
