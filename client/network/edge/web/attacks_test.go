package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	getHead  = "GET / HTTP/1.1\r\nHost: web.test\r\n"
	postHead = "POST / HTTP/1.1\r\nHost: web.test\r\n"
)

func TestForgedHeaders(t *testing.T) {
	e := newEdge(t)
	e.serve(says(""))
	c := e.dial().send(getHead)
	for name := range strings.FieldsSeq(`X-Forwarded-For X-Real-IP X_Forwarded_For X.Forwarded.For Forwarded Proxy
		X-Forwarded-Host X-Forwarded-Proto X-Forwarded-Prefix X-Forwarded-Port True-Client-IP X-Original-URL`) {
		c.send(name + ": 192.0.2.6\r\n")
	}
	r := c.send("Connection: X-Forwarded-For, Upgrade\r\nUpgrade: h2c\r\n\r\n").reply()
	if seen := fmt.Sprint(r.Header); strings.Contains(seen, "192.0.2.6") || strings.Contains(seen, "h2c") {
		t.Errorf("the instance saw %s", seen)
	}
	equal(t, "client", r.Get("Got-X-Forwarded-For"), "127.0.0.1")

	e = newEdge(t, trustLoopback)
	e.serve(says(""))
	for sent, want := range map[string]string{
		"192.0.2.6, 192.0.2.1, 127.0.0.9": "192.0.2.1, 127.0.0.9, 127.0.0.1",
		"[2001:db8::1]:5000":              "2001:db8::1, 127.0.0.1",
		"192.0.2.6, unknown":              "127.0.0.1",
	} {
		equal(t, sent, e.get("http://web.test", "X-Forwarded-For: "+sent).Get("Got-X-Forwarded-For"), want)
	}
}

func TestSmuggling(t *testing.T) {
	e := newEdge(t)
	e.serve(func(w http.ResponseWriter, r *http.Request) {
		equal(t, "method at the instance", r.Method, "POST")
		says("")(w, r)
	})
	const hidden, chunked = getHead + "\r\n", "Transfer-Encoding: chunked\r\n"
	chunks := fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(hidden), hidden)
	for rest, want := range map[string]int{
		"Content-Length: 0\r\nContent-Length: 34\r\n\r\n" + hidden:          400,
		"Content-Length: +0\r\n\r\n" + hidden:                               400,
		"Host: other.test\r\n\r\n" + hidden:                                 400,
		"Transfer-Encoding : chunked\r\n\r\n" + chunks:                      400,
		"Transfer-Encoding: xchunked\r\n\r\n" + chunks:                      501,
		"Transfer-Encoding: gzip, chunked\r\n\r\n" + chunks:                 501,
		chunked + chunked + "\r\n" + chunks:                                 501,
		chunked + "\r\n1\nx\r\n0\r\n\r\n" + hidden:                          400,
		chunked + "\r\nzz\r\n" + hidden:                                     400,
		"Content-Length: 4\r\n" + chunked + "\r\n" + chunks:                 200,
		"X: y\n" + chunked + "\r\n" + chunks:                                200,
		"Connection: Content-Length\r\nContent-Length: 34\r\n\r\n" + hidden: 200,
	} {
		c := e.dial().send(postHead + rest)
		r := c.reply()
		equal(t, rest, r.status, want)
		if want == 200 {
			equal(t, rest, r.body, hidden)
		} else {
			equal(t, "closed after "+rest, c.ended(), true)
		}
	}
}

func (c *rawConn) startHTTP2() *http2.Framer {
	f := http2.NewFramer(c.send(http2.ClientPreface), c.reader)
	f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	f.WriteSettings()
	return f
}

func writeRequest(f *http2.Framer, stream uint32, method, path string) error {
	var block bytes.Buffer
	fields := map[string]string{":method": method, ":path": path, ":scheme": "http", ":authority": "web.test"}
	for name, value := range fields {
		hpack.NewEncoder(&block).WriteField(hpack.HeaderField{Name: name, Value: value, Sensitive: true})
	}
	return f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(), EndStream: true,
		EndHeaders: true})
}

func awaitFrame[F http2.Frame](t *testing.T, f *http2.Framer) F {
	t.Helper()
	for {
		frame, err := f.ReadFrame()
		check(t, err)
		if wanted, ok := frame.(F); ok {
			return wanted
		}
	}
}

func TestRequestLineInjection(t *testing.T) {
	e := newEdge(t)
	i := e.serve(says(""))
	for method, path := range map[string]string{"GET /admin": "/", "GET": "/? HTTP/1.0"} {
		f := e.dial().startHTTP2()
		check(t, writeRequest(f, 1, method, path))
		equal(t, method+" "+path, awaitFrame[*http2.MetaHeadersFrame](t, f).PseudoValue("status"), "400")
	}
	equal(t, "connections to the instance", i.accepted.Load(), 0)
}

func TestRapidReset(t *testing.T) {
	e := newEdge(t)
	e.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "GET" {
			hangs(w, r)
		}
	})
	c := e.dial()
	f := c.startHTTP2()
	go io.Copy(io.Discard, c)
	var err error
	for stream := uint32(1); err == nil; stream += 2 {
		err = errors.Join(writeRequest(f, stream, "GET", "/"), f.WriteRSTStream(stream, http2.ErrCodeCancel))
		// This also slows the attack enough that net/http doesn't close the connection itself.
		if stream%200 == 1 {
			equal(t, "another client", e.post("!").status, 200)
		}
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the attacker's connection stayed open")
	}
}

func TestHugeHeaders(t *testing.T) {
	e := newEdge(t)
	e.serve(func(http.ResponseWriter, *http.Request) {})
	equal(t, "60 KB", e.get("http://web.test", "X: "+strings.Repeat("x", 60_000)).status, 200)
	equal(t, "10,000 fields", e.dial().send(getHead+strings.Repeat("a:b\r\n", 10_000)+"\r\n").reply().status, 431)

	request := []byte(getHead + "X: " + strings.Repeat("x", 2<<20) + "\r\n\r\n")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	c := e.dial()
	go c.Write(request)
	equal(t, "2 MB", c.line(), "HTTP/1.1 431 Request Header Fields Too Large\r\n")
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > 2<<20 {
		t.Errorf("the request allocated %d bytes", n)
	}
}

func TestLoop(t *testing.T) {
	e := newEdge(t)
	back := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "web.test"})
	back.Transport = e.transport
	i := e.serve(back.ServeHTTP)
	equal(t, "status", e.get("http://web.test").status, 508)
	equal(t, "rounds", i.requests.Load(), 10)
}

func TestUpgradeWithStreamedBody(t *testing.T) {
	e := newEdge(t)
	e.serve(echoesUpgraded)
	c := e.dial().send(getHead + "Connection: Upgrade\r\nUpgrade: echo\r\nTransfer-Encoding: chunked\r\n\r\n")
	equal(t, "status", c.reply().status, 502)
}
