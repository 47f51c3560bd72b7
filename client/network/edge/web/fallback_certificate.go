package web

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/netip"
	"time"
)

// newFallbackCertificate returns a self-signed certificate for proxies that encrypt without verifying. It is valid for
// no host, so it reveals none.
func newFallbackCertificate() (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "Cube fallback certificate"},
		NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(10, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// needsFallback reports whether a handshake for a host without a certificate may come from a proxy. Load balancers
// often send no server name, and a CDN that redirects to HTTPS fetches the answer to a challenge over TLS.
func (p *Proxy) needsFallback(hello *tls.ClientHelloInfo, index *certificateIndex) bool {
	peer, _ := netip.ParseAddrPort(hello.Conn.RemoteAddr().String())
	return hello.ServerName == "" || index.challenges[canonicalHost(hello.ServerName)] != nil ||
		p.trusts(peer.Addr().Unmap().WithZone(""))
}

// misdirected reports whether a request came over a connection that was opened for another certificate. Proxies use
// one connection for all hosts.
func (x *exchange) misdirected(host string, index *certificateIndex) bool {
	if x.client.serverName == "" || x.origin.trusted {
		return false
	}
	return !index.covers(x.client.serverName, host)
}
