package web

import (
	"cmp"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"

	"cube/api"
)

// forward sends the request to an instance and copies the response to the client.
func (x *exchange) forward() {
	defer x.finish()
	if err := x.readBody(); err != nil {
		x.fail(x.w, x.in, err)
		return
	}
	if x.route.Protocol == api.RouteHTTPS || x.route.ui {
		x.charge.add(upstreamTLS)
	}
	reverse := httputil.ReverseProxy{
		Rewrite:        x.rewriteRequest,
		Transport:      x,
		ModifyResponse: x.rewriteResponse,
		ErrorHandler:   x.fail,
		ErrorLog:       x.proxy.server.ErrorLog,
		BufferPool:     &x.proxy.buffers,
	}
	reverse.ServeHTTP(x.w, x.in)
}

// finish cleans up after a request. It also runs when ReverseProxy aborts a response with a panic.
func (x *exchange) finish() {
	x.stopCounting()
	if x.body.stream != nil {
		x.body.stream.detach()
	}
	_ = x.response.Close()
	x.writers.Wait()
	if x.in.Header["Upgrade"] != nil && x.tunnel == nil {
		x.proxy.clients.endUpgrade(clientOf(x.in))
	}
}

func (x *exchange) rewriteRequest(r *httputil.ProxyRequest) {
	out := r.Out
	out.URL.RawQuery = x.in.URL.RawQuery // Routes ignore the query, so there is no reason to normalize it.
	out.Trailer = nil                    // Trailers would bypass header validation.
	delete(out.Header, "Expect")         // The server sends 100 Continue when we read the body.
	if upgrade := out.Header["Upgrade"]; upgrade != nil && x.refusesUpgrade(upgrade[0]) {
		delete(out.Header, "Upgrade")
		delete(out.Header, "Connection")
	}
	x.setForwardingHeaders(out.Header)
	x.setIdentityHeaders(out.Header)
	restoreTags(out.Header)
	if x.route.Strip && x.route.Path != "" {
		out.URL.Path = cmp.Or(x.rest, "/")
		setSentPath(out.URL, x.escapedRest)
		out.Header.Set("X-Forwarded-Prefix", x.route.Path)
	} else if x.in.URL.RawPath != "" {
		setSentPath(out.URL, sentPath(x.in.URL))
	}
	delete(out.Header, "Host")
	applyHeaderRules(out.Header, x.route.RequestHeaders)
	if host := out.Header["Host"]; host != nil {
		out.Host = host[0]
	}
}

// refusesUpgrade is true for two kinds of upgrade. An upgrade to HTTP/2 would let the client send requests to the
// instance that we never see. An upgrade with a streamed body would make two goroutines read from the client's
// connection.
func (x *exchange) refusesUpgrade(protocol string) bool {
	return strings.Contains(strings.ToLower(protocol), "h2") || x.body.streamed()
}

func (x *exchange) rewriteResponse(res *http.Response) error {
	x.countResponse(res.StatusCode)
	applyHeaderRules(res.Header, x.route.Headers)
	for _, cookie := range x.gatewayHeaders["Set-Cookie"] { // The gateway has renewed its session.
		res.Header.Add("Set-Cookie", cookie)
	}
	if res.StatusCode == http.StatusSwitchingProtocols {
		x.stopCounting() // WebSockets are usually idle and can't be moved to new instances.
		if body, ok := res.Body.(*switchedBody); ok {
			return x.startTunnel(res, body)
		}
		x.charge.add(3 * copyBufferSize) // Only the web UI's WebSockets get here. ReverseProxy relays them.
		return nil
	}
	x.charge.add(copyBufferSize)
	if res.Header["Content-Type"] == nil {
		x.w.Header()["Content-Type"] = nil // Otherwise the server guesses the content type.
	}
	x.announceClose()
	// Small HTTP/2 responses get no write deadline. Deadlines are expensive in HTTP/2, and a small response doesn't tie
	// up the instance.
	small := x.in.ProtoMajor == 2 && res.ContentLength >= 0 && res.ContentLength <= copyBufferSize
	res.Body = &x.response
	if x.isGRPC() {
		res.Body = grpcBody{res.Body, res}
	} else if !small {
		x.response.client = x.w
	}
	if x.route.Protocol == api.RouteH2C && !small {
		x.response.readAhead = &x.charge
	}
	if x.origin.trusted && x.route.Private() {
		res.Header.Add("Cache-Control", "private") // A CDN would serve its copy to everybody.
	}
	if x.route.Compress {
		x.compress(res)
	}
	return nil
}

const copyBufferSize = 32 << 10

// bufferPool implements httputil.BufferPool.
type bufferPool struct{ pool sync.Pool }

func (p *bufferPool) Get() []byte {
	if b, ok := p.pool.Get().(*[copyBufferSize]byte); ok {
		return b[:]
	}
	return make([]byte, copyBufferSize)
}

func (p *bufferPool) Put(b []byte) { p.pool.Put((*[copyBufferSize]byte)(b)) }
