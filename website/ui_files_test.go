package website

import (
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/fstest"
	"unicode/utf8"
)

func request(h http.Handler, method, url string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, url, nil), httptest.NewRecorder()
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	h.ServeHTTP(w, r)
	return w
}

// siteWith returns a site in which each file's content is its name.
func siteWith(names ...string) *Site {
	files := fstest.MapFS{}
	for _, name := range names {
		if strings.HasPrefix(name, "dist/assets/") {
			files[name+".gz"] = &fstest.MapFile{Data: compress([]byte(name))}
		} else {
			files[name] = &fstest.MapFile{Data: []byte(name)}
		}
	}
	return &Site{files: files, ui: true}
}

func TestUIPaths(t *testing.T) {
	s := siteWith("dist/index.html", "dist/exec.html", "dist/icon.svg", "dist/assets/index.js", "other.txt")
	for path, want := range map[string]string{
		"/ui/": "dist/index.html", "/ui/jobs": "dist/index.html", "/ui/nodes/n1.example.com": "dist/index.html",
		"/ui/exec/1f2e": "dist/exec.html", "/ui/icon.svg": "dist/icon.svg",
		"/ui/assets/index.js": "dist/assets/index.js", "/ui/assets/gone.js": "", "/ui/assets/": "", "/ui/gone.png": "",
		"/ui/exec.html": "", "/ui/assets/index.js.gz": "", "/ui/assets/../../other.txt": "",
	} {
		w := request(s, "GET", path)
		if (want == "" && w.Code != 404) || (want != "" && w.Body.String() != want) {
			t.Errorf("%s: got %d %s, want %q", path, w.Code, w.Body, want)
		}
		policy := w.Header().Get("Content-Security-Policy")
		if !strings.HasPrefix(policy, "default-src 'none'") ||
			strings.Contains(policy, "unsafe") != (want == "dist/exec.html") {
			t.Errorf("%s has the policy %q", path, policy)
		}
	}
	if n := len(s.resources.byName); n != 4 {
		t.Errorf("%d resources are cached, want one for each file", n)
	}
	for _, path := range []string{"/", "/ui"} {
		if got := request(s, "GET", path).Header().Get("Location"); got != "/ui/" {
			t.Errorf("%s redirects to %q", path, got)
		}
	}
	if w := request(s, "POST", "/ui/"); w.Code != 405 {
		t.Errorf("POST: got %d", w.Code)
	}
}

func TestEveryEmbeddedAssetIsServed(t *testing.T) {
	files, err := fs.Glob(embedded, "dist/assets/*")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d assets: %v", len(files), err)
	}
	s := New(true)
	for _, file := range files {
		url := "/ui/assets/" + strings.TrimSuffix(path.Base(file), ".gz")
		if w := request(s, "GET", url); w.Code != 200 || w.Body.Len() == 0 || !utf8.Valid(w.Body.Bytes()) {
			t.Errorf("%s: got status %d and %.20q. Run 'make ui' to rebuild the assets", url, w.Code, w.Body)
		}
	}
}

func TestUITurnedOff(t *testing.T) {
	if w := request(New(false), "GET", "/ui/"); w.Code != 404 || !strings.Contains(w.Body.String(), "turned off") {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

func TestCompressionAndRevalidation(t *testing.T) {
	const url = "/ui/assets/index.js"
	s := siteWith("dist/assets/index.js")
	first := request(s, "GET", url, "Accept-Encoding: br, gzip")
	z, err := gzip.NewReader(first.Body)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(z); err != nil || string(body) != "dist/assets/index.js" {
		t.Errorf("got %q, %v", body, err)
	}
	for name, want := range map[string]string{
		"Content-Type": "text/javascript; charset=utf-8", "Content-Encoding": "gzip", "Cache-Control": "no-cache",
		"X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer",
	} {
		if got := first.Header().Get(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	cached := "If-None-Match: " + first.Header().Get("ETag")
	if w := request(s, "GET", url, cached, "Accept-Encoding: gzip"); w.Code != 304 {
		t.Errorf("revalidation: got %d", w.Code)
	}
	if w := request(s, "GET", url, cached, "Accept-Encoding: gzip;q=0"); w.Body.String() != "dist/assets/index.js" {
		t.Errorf("without gzip: got %d %q", w.Code, w.Body)
	}
}
