package web

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"golang.org/x/net/http/httpguts"
)

const minCompressed = 1024 // smaller bodies fit into a packet anyway

// compress makes the response use gzip if that is allowed and worthwhile. The library's own middleware is unsuitable,
// because it holds back the headers of a stream, and has no limit on its memory.
func (x *exchange) compress(res *http.Response) {
	if res.StatusCode == http.StatusNotModified { // A cache looks for the tag that it has sent.
		tag := compressedTag(res.Header)
		if tag != "" && strings.Contains(strings.Join(x.in.Header["If-None-Match"], ","), tag) {
			res.Header.Set("Etag", tag)
		}
	}
	if !compressible(res) {
		return
	}
	h := res.Header
	if !httpguts.HeaderValuesContainsToken(h["Vary"], "Accept-Encoding") {
		h.Add("Vary", "Accept-Encoding")
	}
	if x.in.Method == http.MethodHead || !acceptsGzip(x.in.Header) {
		return
	}
	if !x.client.account.HasPlenty() { // A compressor's memory must not cause connections to be shed.
		return
	}
	x.charge.add(compressBytes)
	h.Set("Content-Encoding", "gzip")
	h.Del("Content-Length")
	h.Del("Accept-Ranges")
	if tag := compressedTag(h); tag != "" {
		h.Set("Etag", tag)
	}
	writer, ok := x.proxy.compressors.Get().(*gzip.Writer)
	if !ok {
		writer = gzip.NewWriter(nil)
	}
	body := &gzipBody{source: res.Body, writer: writer,
		release: sync.OnceFunc(func() { x.proxy.compressors.Put(writer) })}
	writer.Reset(&body.output)
	res.Body = body
}

// compressedTagEnd marks the ETag of a compressed response. The instance's own tag would let a client continue the
// download with uncompressed bytes, and a weak tag never satisfies If-Match.
const compressedTagEnd = `-cube-gzip"`

// compressedTag returns the ETag for the compressed form of a response, or "" if it has no strong tag.
func compressedTag(h http.Header) string {
	if tag, quoted := strings.CutSuffix(h.Get("Etag"), `"`); quoted && strings.HasPrefix(tag, `"`) {
		return tag + compressedTagEnd
	}
	return ""
}

// restoreTags gives a request's conditions the tags that the instance knows. If-Range keeps the mark, so it fails.
func restoreTags(h http.Header) {
	for _, name := range [...]string{"If-Match", "If-None-Match", "If"} { // The last one is WebDAV's.
		for i, value := range h[name] {
			h[name][i] = strings.ReplaceAll(value, compressedTagEnd, `"`)
		}
	}
}

func compressible(res *http.Response) bool {
	switch res.StatusCode {
	case http.StatusNoContent, http.StatusPartialContent, http.StatusNotModified:
		return false
	}
	tooSmall := res.ContentLength >= 0 && res.ContentLength < minCompressed
	if tooSmall || res.Header["Content-Encoding"] != nil {
		return false
	}
	if httpguts.HeaderValuesContainsToken(res.Header["Cache-Control"], "no-transform") {
		return false
	}
	media, _, _ := strings.Cut(strings.ToLower(res.Header.Get("Content-Type")), ";")
	media = strings.TrimSpace(media)
	if media == "text/event-stream" || strings.HasPrefix(media, "application/grpc") {
		return false // These stay open for hours.
	}
	if strings.HasPrefix(media, "text/") {
		return true
	}
	suffixes := []string{"json", "xml", "javascript", "wasm"}
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(media, suffix) })
}

func acceptsGzip(h http.Header) bool {
	encodings := strings.ToLower(strings.Join(h["Accept-Encoding"], ","))
	for entry := range strings.SplitSeq(encodings, ",") {
		if name, weight, weighted := strings.Cut(entry, ";"); strings.TrimSpace(name) == "gzip" {
			return !weighted || strings.ContainsAny(weight, "123456789") // A weight of 0 refuses gzip.
		}
	}
	return false
}

// gzipBody compresses a body. It passes on all that it has before it waits for more, so a stream isn't delayed.
type gzipBody struct {
	source  io.ReadCloser
	writer  *gzip.Writer // writes to output, so it can't fail
	output  bytes.Buffer
	err     error // from source
	release func()
}

func (b *gzipBody) Read(p []byte) (n int, _ error) {
	if b.output.Len() == 0 && b.err == nil {
		n, b.err = b.source.Read(p)
		_, _ = b.writer.Write(p[:n])
		if b.err == io.EOF {
			_ = b.writer.Close()
		} else {
			_ = b.writer.Flush()
		}
	}
	if b.output.Len() == 0 {
		return 0, b.err
	}
	return b.output.Read(p)
}

func (b *gzipBody) Close() error {
	b.release()
	return b.source.Close()
}
