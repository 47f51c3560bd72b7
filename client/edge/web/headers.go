package web

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// origin describes where a request came from.
type origin struct {
	peer    netip.Addr // the other end of the connection
	trusted bool       // the peer is a trusted proxy
	https   bool       // the request reached us or the trusted proxy over TLS
}

func (p *Proxy) originOf(r *http.Request) origin {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	o := origin{peer: peer.Addr().Unmap().WithZone(""), https: r.TLS != nil}
	o.trusted = p.trusts(o.peer)
	if o.trusted {
		scheme, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Proto"), ",")
		o.https = o.https || strings.EqualFold(scheme, "https") || strings.EqualFold(scheme, "wss")
	}
	return o
}

func (p *Proxy) trusts(addr netip.Addr) bool {
	return slices.ContainsFunc(p.config.TrustedProxies, func(n netip.Prefix) bool { return n.Contains(addr) })
}

// forwardedFor returns the client's address, followed by the trusted proxies that the request passed through. Earlier
// entries are dropped, because the client could have forged them.
func (x *exchange) forwardedFor() string {
	chain := x.origin.peer.String()
	if !x.origin.trusted {
		return chain
	}
	entries := strings.Split(strings.Join(x.in.Header["X-Forwarded-For"], ","), ",")
	for _, entry := range slices.Backward(entries[max(0, len(entries)-maxHops):]) {
		addr := parseForwarded(strings.TrimSpace(entry)).Unmap().WithZone("")
		if addr.IsValid() {
			chain = addr.String() + ", " + chain
		}
		if !x.proxy.trusts(addr) {
			break
		}
	}
	return chain
}

func parseForwarded(entry string) netip.Addr {
	if addr, err := netip.ParseAddr(entry); err == nil {
		return addr
	}
	withPort, _ := netip.ParseAddrPort(entry) // as sent by Azure's Application Gateway
	return withPort.Addr()
}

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

// isUnsafeHeader reports whether a header is dropped even from trusted proxies, which often pass it on unchecked.
// CGI and PHP read X_Forwarded_For and X.Forwarded.For as X-Forwarded-For, and Proxy as $HTTP_PROXY.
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
