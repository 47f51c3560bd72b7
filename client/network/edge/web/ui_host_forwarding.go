package web

import (
	"fmt"
	"net/http"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/budget"
	"cube/internal/lib/share"
	"cube/internal/model"
)

// strictTransport is the HSTS header value, which makes browsers use HTTPS for a year. It omits includeSubDomains
// because routes on subdomains may not use TLS.
const strictTransport = "max-age=31536000"

// Limits for the requests that wait for a server's answer. Each may need a handshake, of which a server allows few.
const maxUIRequestsPerClient, maxUIRequests = 8, 64

// uiRoute returns the route for the web UI's host, which points to the servers instead of a service.
func uiRoute(host string) *route {
	return &route{ui: true, IngressRoute: &model.IngressRoute{Route: api.Route{Host: host,
		Headers: map[string]string{"Strict-Transport-Security": strictTransport}}}}
}

// uiTransport holds the connections to the servers.
type uiTransport struct {
	source *model.UIBackend
	*http.Transport
}

// currentUITransport returns the transport for UI requests, or nil if this edge is not allowed to serve the UI.
func (p *Proxy) currentUITransport() *uiTransport {
	backend := p.config.Table.Certificates().UI
	if backend == nil || len(backend.Servers) == 0 {
		return nil
	}
	if t := p.ui.Load(); t != nil && t.source == backend {
		return t
	}
	t := &uiTransport{backend, rest.NewServerTransport(backend.Pin, backend.Servers)}
	t.MaxIdleConnsPerHost = maxUIRequests
	t.ResponseHeaderTimeout = api.DefaultRouteTimeout
	if old := p.ui.Swap(t); old != nil {
		old.CloseIdleConnections()
	}
	return t
}

// sendToServers forwards a request for the UI's host to a server, which authenticates the user. The edge's key is only
// used to prove to the server that the forwarded host name and client address can be trusted.
func (x *exchange) sendToServers(out *http.Request) (res *http.Response, err error) {
	t := x.proxy.currentUITransport()
	switch {
	case !x.origin.https:
		return nil, fmt.Errorf("%w: the web UI requires HTTPS, and this edge has no certificate for it", errUnavailable)
	case t == nil:
		return nil, fmt.Errorf("%w: this edge is not allowed to serve the web UI", errUnavailable)
	}
	client := budget.Network(x.clientAddress()).String()
	err = x.proxy.uiRequests.Wait(out.Context(), client, share.Fixed(maxUIRequestsPerClient, maxUIRequests))
	if err != nil {
		return nil, err
	}
	defer x.proxy.uiRequests.Release(client, 1)
	out.Body, err = x.body.open()
	if err != nil {
		return nil, err
	}
	out.URL.Scheme = "http" // The connection still uses TLS, which the transport adds.
	out.URL.Host = "cube"
	out.Header.Del("Cookie") // The UI has none, and those of a parent domain could exceed a server's limit.
	out.Header.Set(rest.HeaderEdgeKey, t.source.Key)
	res, err = t.RoundTrip(out)
	if err != nil {
		return nil, fmt.Errorf("failed to reach a server: %w", err)
	}
	x.response = responseBody{source: res.Body, cancel: func() {}}
	return res, nil
}
