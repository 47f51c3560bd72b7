package web

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"cube/api"
)

// ReadyPath is the health check for load balancers. On any host, it returns 200, or 503 if the proxy is not ready or
// its node is draining. Shutdown doesn't affect it, because a replacement process may be serving the same sockets.
const ReadyPath = "/.well-known/cube/ready"

// exchange is one request and its response.
type exchange struct {
	proxy  *Proxy
	w      http.ResponseWriter
	in     *http.Request
	origin origin

	route       *route
	rest        string // the path after the route's prefix
	escapedRest string

	body     requestBody
	response responseBody
	writers  sync.WaitGroup // goroutines that write the request to an instance
}

func (p *Proxy) handle(w http.ResponseWriter, r *http.Request) {
	x := &exchange{proxy: p, w: w, in: r, origin: p.originOf(r)}
	if r.ProtoMajor == 2 {
		clientOf(r).http2.Store(true)
	} else if r.ContentLength != 0 {
		// The server reads the body even if the request is rejected.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(idleTimeout))
	}
	host := canonicalHost(r.Host)
	certificates := p.currentCertificates()
	status := refusal(r)
	answer := certificates.keyAuthorization(host, r.URL.Path)
	switch {
	case status != 0:
		x.respond(status)
	case answer != "":
		x.respondText(http.StatusOK, answer)
	case r.URL.Path == ReadyPath:
		x.respond(p.readiness())
	case r.TLS != nil && !certificates.covers(r.TLS.ServerName, host):
		x.respond(http.StatusMisdirectedRequest)
	default:
		x.followRoute(host, certificates)
	}
}

func (p *Proxy) readiness() int {
	if p.notReady.Load() || p.config.Table.Ingress().Draining {
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}

func (x *exchange) followRoute(host string, certificates *certificateIndex) {
	x.route, x.rest = x.proxy.currentRoutes().match(host, x.in.URL.Path)
	if x.route == nil {
		x.respond(http.StatusNotFound)
		return
	}
	var ok bool
	x.escapedRest, ok = escapedRest(x.in.URL, x.rest)
	port := x.proxy.config.HTTPSPort
	switch {
	case !ok:
		x.respond(http.StatusBadRequest)
	case !x.origin.https && port != 0 && x.route.TLS != api.RouteTLSOff && certificates.find(host) != nil:
		// Behind a load balancer, clients connect to its port rather than ours.
		if port != 443 && !x.origin.trusted {
			host += ":" + strconv.Itoa(port)
		}
		x.redirect("https://"+host, x.in.URL.EscapedPath())
	case x.route.Redirect != "":
		applyHeaderRules(x.w.Header(), x.route.Headers)
		x.redirect(x.route.Redirect, x.escapedRest)
	default:
		x.forward()
	}
}

// redirect uses status 308, which tells clients to keep the method and body.
func (x *exchange) redirect(target, path string) {
	if path != "" {
		target = strings.TrimSuffix(target, "/") + path
	}
	if query := x.in.URL.RawQuery; query != "" {
		target += "?" + query
	}
	x.w.Header().Set("Location", target)
	x.respond(http.StatusPermanentRedirect)
}

// respond sends a response that reveals nothing about the cluster.
func (x *exchange) respond(status int) {
	x.respondText(status, strconv.Itoa(status)+" "+http.StatusText(status)+"\n")
}

func (x *exchange) respondText(status int, text string) {
	if x.in.ProtoMajor == 2 && x.in.Context().Err() != nil && !x.origin.trusted {
		x.proxy.clients.countReset(clientOf(x.in))
	}
	if x.in.ProtoMajor == 1 {
		x.proxy.clients.markWaiting(clientOf(x.in))
	} else {
		_ = http.NewResponseController(x.w).SetWriteDeadline(time.Now().Add(headerTimeout))
	}
	x.announceClose()
	x.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	x.w.WriteHeader(status)
	_, _ = io.WriteString(x.w, text)
}

// announceClose makes this the connection's last response if the proxy is shutting down, or if the rest of the request
// body could be mistaken for the next request. In HTTP/2, the header turns into a GOAWAY frame.
func (x *exchange) announceClose() {
	unread := x.in.ProtoMajor == 1 && x.body.stream != nil && !x.body.stream.complete()
	if unread || x.proxy.stopping.Err() != nil {
		x.w.Header().Set("Connection", "close")
	}
}
