package web

import (
	"context"
	"net/http"
	"sync"
	"time"

	"cube/client/network/edge/table"
)

// exchange holds the state for a single request and its response.
type exchange struct {
	proxy  *Proxy
	w      http.ResponseWriter
	in     *http.Request
	origin origin
	client *clientConn
	charge requestCharge

	route       *route
	rest        string // the path after the route's prefix
	escapedRest string
	started     time.Time

	gatewayHeaders http.Header // of the answer that has admitted the request, if any

	body     requestBody
	response responseBody
	counted  *table.Backend // the backend whose service counts this request as in flight, if any
	writers  sync.WaitGroup // goroutines that write the request to an instance
	tunnel   *tunnel        // that the connection has become, if any

	version     uint64          // of the instance that was tried last
	unreachable bool            // the edge could not connect to that instance
	unhealthy   context.Context // done when that instance becomes unhealthy; nil unless its port has CloseUnhealthy
	failure     error           // why no instance has answered
}

func (p *Proxy) handle(w http.ResponseWriter, r *http.Request) {
	x := &exchange{proxy: p, w: w, in: r, client: clientOf(r)}
	x.findOrigin()
	x.charge.account = x.client.account
	defer x.charge.release()
	if x.client.frames.Load() == nil {
		x.client.beginHTTP1(r)
	} else {
		defer clear(r.Header) // net/http keeps the request in a pool.
	}
	if r.ProtoMajor == 1 && r.ContentLength != 0 {
		// Set a deadline, because net/http reads the body even if the request is rejected.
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
	case x.misdirected(host, certificates):
		x.respond(http.StatusMisdirectedRequest)
	default:
		x.started = time.Now()
		x.followRoute(host, certificates)
	}
}

// announceClose sets the "Connection: close" header if the proxy is shutting down, or if the rest of the request body
// could be mistaken for the next request. In HTTP/2, the header turns into a GOAWAY frame.
func (x *exchange) announceClose() {
	unread := x.in.ProtoMajor == 1 && x.body.stream != nil && !x.body.stream.complete()
	if unread || x.proxy.stopping.Err() != nil {
		x.w.Header().Set("Connection", "close")
	}
}
