package web

import (
	"net/http"
	"strings"
)

// setForwardingHeaders sets the forwarding headers, replacing any values supplied by the client.
func (x *exchange) setForwardingHeaders(h http.Header) {
	for name := range h {
		if x.mayBeForged(name) {
			delete(h, name)
		}
	}
	scheme := "http"
	if x.origin.https {
		scheme = "https"
	}
	host := x.in.Host
	if earlier := x.in.Header["X-Forwarded-Host"]; x.origin.trusted && len(earlier) > 0 {
		host = earlier[0]
	}
	via := "1.1 edge"
	if x.in.ProtoMajor == 2 {
		via = "2 edge"
	}
	if earlier := x.in.Header["Via"]; len(earlier) > 0 {
		via = strings.Join(earlier, ", ") + ", " + via
	}
	chain := x.forwardedFor()
	client, _, _ := strings.Cut(chain, ",")
	values := []string{chain, client, scheme, host, via}
	for i, name := range [...]string{"X-Forwarded-For", "X-Real-Ip", "X-Forwarded-Proto", "X-Forwarded-Host", "Via"} {
		h[name] = values[i : i+1 : i+1] // One array serves all headers, which saves allocations.
	}
}

// mayBeForged reports whether a header from the client could mislead the instance.
func (x *exchange) mayBeForged(name string) bool {
	// CGI exposes Proxy as $HTTP_PROXY.
	if name == "Proxy" || x.isDisguised(name) {
		return true
	}
	return !x.origin.trusted && isProxyHeader(name)
}

// isDisguised reports whether an instance could mistake a header for one that a proxy controls. CGI and PHP treat
// X_Forwarded_For and X.Forwarded.For as X-Forwarded-For. Even trusted proxies often forward such names unchecked.
func (x *exchange) isDisguised(name string) bool {
	if !strings.ContainsAny(name, "_.") {
		return false
	}
	name = withHyphens(name)
	for ruled := range x.route.RequestHeaders {
		if withHyphens(ruled) == name {
			return true
		}
	}
	framesBody := name == "Content-Length" || name == "Transfer-Encoding"
	if isProxyHeader(name) || framesBody {
		return true
	}
	return x.origin.trusted && x.in.Header[name] != nil
}

func withHyphens(name string) string {
	return http.CanonicalHeaderKey(strings.ReplaceAll(strings.ReplaceAll(name, "_", "-"), ".", "-"))
}

// isProxyHeader reports whether common frameworks assume that a proxy has set the header.
func isProxyHeader(name string) bool {
	switch name {
	case "Client-Ip", "X-Client-Ip", "True-Client-Ip", "X-Cluster-Client-Ip", "X-Original-Url", "X-Rewrite-Url",
		"X-Real-Ip", "Cf-Connecting-Ip", "Cf-Connecting-Ipv6", "Cf-Pseudo-Ipv4", "Cf-Visitor", "Fastly-Client-Ip",
		"Fly-Client-Ip", "Cloudfront-Viewer-Address", "X-Azure-Clientip", "X-Appengine-User-Ip",
		"X-Envoy-External-Address", "X-Original-Forwarded-For", "Forwarded-For":
		return true
	}
	return strings.HasPrefix(name, "X-Forwarded")
}

func applyHeaderRules(h http.Header, rules map[string]string) {
	for name, value := range rules {
		if value == "" {
			h.Del(name)
		} else {
			h.Set(name, value)
		}
	}
}
