package web

import "net/http"

// ReadyPath is the health check endpoint for load balancers and is served on every host. It returns 503 if the proxy is
// not ready or its node is draining, and 200 otherwise. Shutdown doesn't affect it, because a replacement process may
// be serving the same sockets.
const ReadyPath = "/.well-known/cube/ready"

func (p *Proxy) readiness() int {
	if p.notReady.Load() || p.config.Table.Ingress().Draining {
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}

// SetReady sets whether ReadyPath reports success. Requests are served either way.
func (p *Proxy) SetReady(ready bool) { p.notReady.Store(!ready) }
