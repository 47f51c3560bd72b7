package web

import (
	"cmp"
	"time"

	"cube/api"
)

const (
	headerTimeout = 10 * time.Second // applies separately to the TLS handshake and the request headers
	idleTimeout   = 60 * time.Second // applies to clients that stall mid-body
	// A load balancer answers 502 if we close an idle connection just as it sends a request, so it must close first.
	// Most do after a minute. Google's waits for 10 minutes, Cloudflare for 15, and Amazon's for up to 67.
	keepAlive        = 75 * time.Second
	trustedKeepAlive = 70 * time.Minute
	// shutdownGrace is how long idle connections stay open during shutdown. Closing them right away would race with the
	// client's next request.
	shutdownGrace = 5 * time.Second

	maxHeaderBytes         = 64 << 10
	maxHeaderFields        = 256
	maxResponseHeaderBytes = 256 << 10
	maxBufferedBody        = 64 << 10  // larger request bodies are streamed and can't be replayed
	maxHops                = 10        // maximum number of entries in the Via header
	maxStreams             = 250       // per HTTP/2 connection
	maxFrameBytes          = 16 << 10  // each HTTP/2 connection keeps a buffer of this size
	maxUnreadBody          = 1 << 20   // per HTTP/2 connection; allows uploads of 10 MB/s at a distance of 100 ms
	maxUnreadResponse      = 128 << 10 // per request to an instance that speaks h2c

	// A client that cancels more requests than this is running a rapid reset attack (CVE-2023-44487).
	maxResets   = 4 * maxStreams
	resetWindow = 10 * time.Second
)

// timeout returns how long to wait for the response's headers after sending the request.
func (r *route) timeout() time.Duration { return cmp.Or(r.Timeout, api.DefaultRouteTimeout) }
