package web

import (
	"net/http"
	"strings"
)

// setForwardingHeaders sets the forwarding headers, replacing any values supplied by the client.
func (x *exchange) setForwardingHeaders(h http.Header) {
	for name := range h {
		if isUnsafeHeader(name) || !x.origin.trusted && isProxyHeader(name) {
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
	values := []string{x.forwardedFor(), scheme, host, via}
	for i, name := range [...]string{"X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "Via"} {
		h[name] = values[i : i+1 : i+1]
	}
}

// isUnsafeHeader reports whether a header must always be dropped. This applies even to requests from trusted proxies,
// which often forward these headers unchecked. CGI and PHP treat X_Forwarded_For and X.Forwarded.For as
// X-Forwarded-For, and expose Proxy as $HTTP_PROXY.
func isUnsafeHeader(name string) bool {
	return strings.ContainsAny(name, "_.") || name == "Proxy" || name == "X-Real-Ip"
}

// isProxyHeader reports whether common frameworks assume that a proxy has set the header.
func isProxyHeader(name string) bool {
	switch name {
	case "Client-Ip", "X-Client-Ip", "True-Client-Ip", "X-Cluster-Client-Ip", "X-Original-Url", "X-Rewrite-Url":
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
