package web

import (
	"cmp"
	"syscall"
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
	maxUnsentBytes         = 128 << 10 // per client connection; data in flight doesn't count
	maxHops                = 10        // maximum number of entries in the Via header
	maxStreams             = 250       // per HTTP/2 connection
	maxFrameBytes          = 16 << 10  // each HTTP/2 connection keeps a buffer of this size

	// A client that cancels more requests than this is running a rapid reset attack (CVE-2023-44487).
	maxResets   = 4 * maxStreams
	resetWindow = 10 * time.Second
)

func (p *Proxy) setKeepAlive() {
	p.server.IdleTimeout = keepAlive
	if len(p.config.TrustedProxies) > 0 {
		p.server.IdleTimeout = trustedKeepAlive
		p.clients.trusts = p.trusts
	}
}

// timeout returns how long to wait for the response's headers after sending the request.
func (r *route) timeout() time.Duration { return cmp.Or(r.Timeout, api.DefaultRouteTimeout) }

// connectionLimit limits client connections to a third of the file descriptors. Upstream connections need another
// third, and the rest is for DNS and TCP traffic.
func connectionLimit() int { return fileLimit() / 3 }

func fileLimit() int {
	limit := syscall.Rlimit{Cur: 1024}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(min(limit.Cur, 1<<20))
}
