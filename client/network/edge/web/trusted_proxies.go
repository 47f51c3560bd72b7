package web

import (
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

func (x *exchange) findOrigin() {
	peer, _ := netip.ParseAddrPort(x.in.RemoteAddr)
	x.origin = origin{peer: peer.Addr().Unmap().WithZone(""), https: x.client.encrypted != nil}
	x.origin.trusted = x.proxy.trusts(x.origin.peer)
	if x.origin.trusted && !x.origin.https {
		scheme := x.forwardedScheme()
		x.origin.https = strings.EqualFold(scheme, "https") || strings.EqualFold(scheme, "wss")
	}
}

// forwardedScheme returns the scheme that the first trusted proxy received. Each proxy may append one entry. Any
// earlier entries come from the client, and are ignored.
func (x *exchange) forwardedScheme() string {
	list := strings.Join(x.in.Header["X-Forwarded-Proto"], ",")
	if !strings.Contains(list, ",") {
		return list
	}
	entries := strings.Split(list, ",")
	proxies := max(1, strings.Count(x.forwardedFor(), ","))
	return strings.TrimSpace(entries[max(0, len(entries)-proxies)])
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
	nearest := entries[max(0, len(entries)-maxHops):]
	for _, entry := range slices.Backward(nearest) {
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

// clientAddress returns the first address of forwardedFor.
func (x *exchange) clientAddress() netip.Addr {
	if !x.origin.trusted {
		return x.origin.peer
	}
	first, _, _ := strings.Cut(x.forwardedFor(), ",")
	return parseForwarded(first)
}

func parseForwarded(entry string) netip.Addr {
	if addr, err := netip.ParseAddr(entry); err == nil {
		return addr
	}
	withPort, _ := netip.ParseAddrPort(entry) // as sent by Azure's Application Gateway
	return withPort.Addr()
}
