package web

import (
	"syscall"
	"time"
)

const (
	headerTimeout   = 10 * time.Second // for the TLS handshake, and again for the request header
	idleTimeout     = 60 * time.Second // between requests, and for a client that stalls in the middle of a body
	responseTimeout = 60 * time.Second // from the end of the request to the response header
	// Closing an idle connection races with the client's next request, which is unlikely to arrive after shutdownGrace.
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

// connectionLimit gives clients a third of the file descriptors. Connections to the instances need another third, and
// the rest is for DNS and TCP traffic.
func connectionLimit() int { return fileLimit() / 3 }

func fileLimit() int {
	limit := syscall.Rlimit{Cur: 1024}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(min(limit.Cur, 1<<20))
}
