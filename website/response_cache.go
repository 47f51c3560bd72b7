package website

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
)

// resource is a response that never changes while the agent runs.
type resource struct {
	contentType    string
	hash           string
	plain, gzipped []byte
}

// resourceCache holds the resources that have been requested. Failures aren't cached, so requests for nonexistent files
// can't grow the cache.
type resourceCache struct {
	mu     sync.Mutex
	byName map[string]*resource
}

// get returns the resource with the given file name. It calls load only if the resource isn't cached.
func (c *resourceCache) get(name string, load func() (*resource, error)) (*resource, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached, ok := c.byName[name]; ok {
		return cached, nil
	}
	loaded, err := load()
	if err != nil {
		return nil, err
	}
	if c.byName == nil {
		c.byName = map[string]*resource{}
	}
	c.byName[name] = loaded
	return loaded, nil
}

func newResource(name string, plain, gzipped []byte) *resource {
	hash := sha256.Sum256(plain)
	return &resource{contentType: contentType(name), hash: fmt.Sprintf("%x", hash[:12]), plain: plain, gzipped: gzipped}
}

func compress(plain []byte) []byte {
	// The level is valid and the writer is a buffer, so none of these calls can fail.
	var compressed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&compressed, gzip.BestCompression)
	_, _ = z.Write(plain)
	_ = z.Close()
	return compressed.Bytes()
}

func decompress(gzipped []byte) ([]byte, error) {
	z, err := gzip.NewReader(bytes.NewReader(gzipped))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(z)
}

// ServeHTTP makes browsers revalidate their copy on every use, because file names stay the same across upgrades.
func (f *resource) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", f.contentType)
	h.Set("Cache-Control", "no-cache")
	h.Set("Vary", "Accept-Encoding")
	body, tag := f.plain, f.hash
	if acceptsGzip(r) {
		h.Set("Content-Encoding", "gzip")
		body, tag = f.gzipped, f.hash+"-gzip"
	}
	h.Set("ETag", `"`+tag+`"`)
	h.Set("Content-Length", strconv.Itoa(len(body))) // ServeContent omits this header for encoded content.
	// Ignore requests for several ranges. Each range gets its own headers, so a small request could cause a response
	// that is forty times as large.
	if strings.Contains(r.Header.Get("Range"), ",") {
		r.Header.Del("Range")
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

func acceptsGzip(r *http.Request) bool {
	for choice := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		coding, weight, _ := strings.Cut(strings.ReplaceAll(choice, " ", ""), ";q=")
		if coding == "gzip" {
			q, _ := strconv.ParseFloat(cmp.Or(weight, "1"), 64) // An invalid weight counts as 0.
			return q > 0
		}
	}
	return false
}

// contentType returns the MIME type for a file name. It avoids package mime, whose results depend on the machine's
// /etc/mime.types.
func contentType(name string) string {
	switch path.Ext(name) {
	case ".html":
		return "text/html; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".txt":
		return "text/plain; charset=utf-8"
	case ".md":
		return "text/markdown; charset=utf-8"
	case ".json":
		return "application/json"
	case ".svg":
		return "image/svg+xml"
	case ".png":
		return "image/png"
	}
	return "application/octet-stream"
}
