package web

import (
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

const (
	headerTimeout   = 10 * time.Second // for the TLS handshake, and again for the request header
	idleTimeout     = 60 * time.Second // between requests, and for a client that stalls in the middle of a body
	instanceWait    = 10 * time.Second // long enough to cover the restart of a single instance
	responseTimeout = 60 * time.Second // from the end of the request to the response header
	// Closing an idle connection races with the client's next request. After shutdownGrace, that request is unlikely.
	shutdownGrace = 5 * time.Second

	maxHeaderBytes         = 64 << 10
	maxHeaderFields        = 256
	maxResponseHeaderBytes = 256 << 10
	maxBufferedBody        = 64 << 10 // larger request bodies are streamed, so they can't be sent twice
	maxHops                = 10       // entries in Via
	maxStreams             = 250      // per HTTP/2 connection
	maxFrameBytes          = 16 << 10 // each HTTP/2 connection keeps a buffer of this size

	// A client that cancels more requests than this is running a rapid reset attack (CVE-2023-44487).
	maxResets   = 4 * maxStreams
	resetWindow = 10 * time.Second
)

// connectionLimit gives clients a third of the file descriptors. Their requests need another third to reach the
// instances, and the rest is for DNS and TCP traffic.
func connectionLimit() int { return fileLimit() / 3 }

// refusal returns the HTTP status code for a request that must not be forwarded, or 0.
func refusal(r *http.Request) int {
	fields, hops := 0, 0
	for _, values := range r.Header {
		fields += len(values)
	}
	for _, via := range r.Header["Via"] {
		hops += 1 + strings.Count(via, ",")
	}
	switch {
	case fields > maxHeaderFields:
		return http.StatusRequestHeaderFieldsTooLarge
	case hops >= maxHops:
		return http.StatusLoopDetected
	case r.Method == http.MethodConnect:
		return http.StatusMethodNotAllowed
	case r.URL.Opaque != "", r.URL.Path == "*", hasDotSegment(r.URL.Path):
		return http.StatusBadRequest
	case !httpguts.ValidHeaderFieldName(r.Method), !httpguts.ValidHostHeader(r.Host),
		strings.Contains(r.URL.RawQuery, " "):
		// HTTP/2 can carry characters that would change the meaning of an HTTP/1 request line.
		return http.StatusBadRequest
	}
	return 0
}

// hasDotSegment reports whether an instance might resolve a decoded path to one outside its route. Some servers treat a
// backslash as a slash, and some ignore what follows a semicolon.
func hasDotSegment(path string) bool {
	for segment := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' || r == '\\' }) {
		if name, _, _ := strings.Cut(segment, ";"); name == "." || name == ".." {
			return true
		}
	}
	return false
}
