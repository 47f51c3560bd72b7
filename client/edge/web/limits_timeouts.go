package web

import (
	"syscall"
	"time"
)

const (
	headerTimeout   = 10 * time.Second // applies separately to the TLS handshake and the request headers
	idleTimeout     = 60 * time.Second // applies between requests and to clients that stall mid-body
	responseTimeout = 60 * time.Second // time to wait for response headers after sending the request
	// shutdownGrace is how long idle connections stay open during shutdown. Closing them right away would race with the
	// client's next request.
	shutdownGrace = 5 * time.Second

	maxHeaderBytes         = 64 << 10
	maxHeaderFields        = 256
	maxResponseHeaderBytes = 256 << 10
	maxBufferedBody        = 64 << 10 // larger request bodies are streamed and can't be replayed
	maxHops                = 10       // maximum number of entries in the Via header
	maxStreams             = 250      // per HTTP/2 connection
	maxFrameBytes          = 16 << 10 // each HTTP/2 connection keeps a buffer of this size

	// A client that cancels more requests than this is running a rapid reset attack (CVE-2023-44487).
	maxResets   = 4 * maxStreams
	resetWindow = 10 * time.Second
)

// connectionLimit limits client connections to a third of the file descriptors. Upstream connections need another
// third, and the rest is for DNS and TCP traffic.
func connectionLimit() int { return fileLimit() / 3 }

func fileLimit() int {
	limit := syscall.Rlimit{Cur: 1024}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(min(limit.Cur, 1<<20))
}
