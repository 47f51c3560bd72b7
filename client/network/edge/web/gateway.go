package web

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/model"
)

// A route's gateway decides who may enter. The protocol is known as forward auth: the gateway gets a request's headers,
// and admits it with a 2xx status. The edge keeps no sessions.

const (
	gatewayTimeout = 30 * time.Second // a gateway may have to ask its provider
	maxGatewayBody = 256 << 10        // enough for a sign-in page
)

// passGateway asks the route's gateway. Unless that admits the request, it responds.
func (x *exchange) passGateway() (admitted bool) {
	res, body, err := x.askGateway()
	x.charge.add(2 * int64(len(body)))
	switch {
	case err != nil:
		if x.in.Context().Err() == nil {
			x.proxy.log.log(hclog.Warn, "refusing requests, because the route's gateway is unavailable",
				"route", x.route.Pattern(), "gateway", x.route.AuthService, "error", err)
		}
		x.w.Header().Set("Retry-After", "5")
		x.respond(http.StatusServiceUnavailable)
	case res.StatusCode/100 == 2:
		x.gatewayHeaders = res.Header
		return true
	default:
		maps.DeleteFunc(res.Header, func(name string, _ []string) bool { return describesTransfer(name) })
		maps.Copy(x.w.Header(), res.Header)
		x.w.Header().Set("Cache-Control", "no-store")
		x.respondWith(res.StatusCode, cmp.Or(res.Header.Get("Content-Type"), mediaText), string(body))
	}
	return false
}

// askGateway uses an exchange of its own, which balances and retries like any other.
func (x *exchange) askGateway() (res *http.Response, body []byte, err error) {
	ctx, cancel := context.WithTimeout(x.in.Context(), gatewayTimeout)
	defer cancel()
	to := &model.IngressRoute{Service: x.route.AuthService}
	// Mark the origin as trusted, so that connFor never reserves a connection to the gateway for one client.
	ask := &exchange{proxy: x.proxy, client: &clientConn{}, origin: origin{trusted: true},
		route: &route{IngressRoute: to}}
	service, err := ask.lookup(ctx)
	if err != nil {
		return nil, nil, err
	}
	spec, caller := service.Spec(), api.SlotName{Job: x.route.Job, Task: x.route.Task}
	var allowed bool
	to.Port, allowed = x.route.Gateway().FindPort(spec.Ports, spec.Job, caller)
	if !allowed {
		return nil, nil, errors.New("the port doesn't exist, or doesn't allow the route's task")
	}
	ask.in, err = x.gatewayRequest(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer ask.finish()
	res, err = ask.sendToService(ask.in)
	if err != nil {
		return nil, nil, err
	}
	body, err = io.ReadAll(http.MaxBytesReader(nil, res.Body, maxGatewayBody))
	return res, body, err
}

// gatewayRequest always uses GET. Many frameworks answer OPTIONS with a 2xx status without any check.
func (x *exchange) gatewayRequest(ctx context.Context) (*http.Request, error) {
	ignoreHints := &httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error { return nil }}
	r, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, ignoreHints), http.MethodGet,
		"http://gateway"+x.route.Gateway().Target, nil)
	if err != nil {
		return nil, err
	}
	// The gateway's rules may depend on the host, path and method, so not even a trusted proxy gets to describe those.
	for name, values := range x.in.Header {
		describesRequest := isProxyHeader(name) || name == "Forwarded" || strings.HasPrefix(name, "X-Original-")
		if describesRequest {
			continue
		}
		if describesTransfer(name) || x.route.namesVisitor(name) {
			continue
		}
		r.Header[name] = values
	}
	x.setForwardingHeaders(r.Header)
	r.Host = canonicalHost(x.in.Host)
	if port := (&url.URL{Host: x.in.Host}).Port(); port != "" {
		r.Host += ":" + port
	}
	uri := cmp.Or(sentPath(x.in.URL), "/")
	if query := x.in.URL.RawQuery; query != "" {
		uri += "?" + query
	}
	r.Header.Set("X-Forwarded-Host", r.Host)
	r.Header.Set("X-Forwarded-Method", x.in.Method)
	r.Header.Set("X-Forwarded-Uri", uri)
	return r, nil
}

// describesTransfer reports whether a header is about one connection, or about how a body is sent.
func describesTransfer(name string) bool {
	switch name {
	case "Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Expect",
		"Content-Length", "Accept-Encoding", "Range":
		return true
	}
	return strings.HasPrefix(name, "If-")
}

// identityHeaders returns, for each job with a gateway, the headers that only the gateway may set. They are also
// removed on the job's open routes, because those lead to the same programs. Authorization and Cookie are exempt,
// because a program verifies credentials itself.
func identityHeaders(routes []model.IngressRoute) map[string]map[string]bool {
	byJob := map[string]map[string]bool{}
	for i := range routes {
		r := &routes[i]
		usesGateway := r.Auth != "" || len(r.AuthHeaders) > 0
		if byJob[r.Job] == nil && usesGateway {
			byJob[r.Job] = map[string]bool{}
		}
		for _, name := range r.AuthHeaders {
			name = plainName(name)
			byJob[r.Job][name] = name != "authorization" && name != "cookie"
		}
	}
	return byJob
}

// plainName removes the differences between header names that some servers ignore.
func plainName(name string) string {
	return strings.Map(func(r rune) rune {
		if isAlphanumeric(r) {
			return r
		}
		return '-'
	}, strings.ToLower(name))
}

// namesVisitor reports whether only a gateway may set a header. That includes the headers of common gateways, in case
// the route doesn't list all headers that its program reads.
func (r *route) namesVisitor(name string) bool {
	name = plainName(name)
	if r.identityHeaders[name] {
		return true
	}
	prefixes := []string{
		"remote-", "x-remote-", "x-auth-request-", "x-authentik-", "x-webauth-",
		"x-forwarded-user", "x-forwarded-email", "x-forwarded-groups", "x-forwarded-preferred-username",
	}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// setIdentityHeaders replaces what visitors say about themselves with what the gateway has said.
func (x *exchange) setIdentityHeaders(h http.Header) {
	if x.route.identityHeaders == nil {
		return
	}
	maps.DeleteFunc(h, func(name string, _ []string) bool { return x.route.namesVisitor(name) })
	for _, name := range x.route.AuthHeaders {
		h.Del(name)
		for _, value := range x.gatewayHeaders.Values(name) {
			h.Add(name, value)
		}
	}
}
