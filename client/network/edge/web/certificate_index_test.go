package web

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// setCertificates serves a new certificate for each host, and makes the client trust only those.
func (e *edge) setCertificates(hosts ...string) {
	set := &rpc.CertificateSet{Version: 1}
	roots := x509.NewCertPool()
	for _, host := range hosts {
		public, private, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{DNSNames: []string{host, "unrouted.test"}, NotAfter: time.Now().Add(time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		check(e.t, err)
		key, _ := x509.MarshalPKCS8PrivateKey(private)
		chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		roots.AppendCertsFromPEM(chain)
		set.Certificates = append(set.Certificates, rpc.ServedCertificate{Hosts: []string{host}, Chain: chain,
			Key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})})
	}
	e.config.Table.Apply(&rpc.RoutingUpdate{Certificates: set})
	e.transport.CloseIdleConnections()
	e.transport = e.transport.Clone()
	e.transport.TLSClientConfig.RootCAs = roots
}

func (e *edge) handshake(name string, protocols ...string) (*x509.Certificate, error) {
	conn, err := tls.Dial("tcp", e.secure.Addr().String(),
		&tls.Config{ServerName: name, NextProtos: protocols, InsecureSkipVerify: true})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	equal(e.t, "protocol", conn.ConnectionState().NegotiatedProtocol, protocols[0])
	return conn.ConnectionState().PeerCertificates[0], nil
}

func TestServerNames(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test"}), to("web", api.Route{Host: "*.apps.test"}))
	e.serve(says("web"))
	for range 2 { // The second round is a renewal.
		e.setCertificates("web.test", "*.apps.test", "bank.apps.test")
		r := e.get("https://WEB.test")
		equal(t, "scheme", r.Get("Got-X-Forwarded-Proto"), "https")
		equal(t, "protocol", r.Get("Got-Via"), "2 edge")
	}
	for host, want := range map[string]int{"b.apps.test": 200, "bank.apps.test": 421, "web.test": 421, "x.test": 421} {
		equal(t, host, e.get("https://a.apps.test", "Host: "+host).status, want)
	}
	for _, name := range []string{"unknown.test", "unrouted.test", "apps.test"} {
		_, err := e.handshake(name, "h2")
		equal(t, name, fmt.Sprint(err), "remote error: tls: unrecognized name")
	}
}

func TestRedirectToHTTPS(t *testing.T) {
	const claim = "X-Forwarded-Proto: https"
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test"}), to("web", api.Route{Host: "web.test", Path: "/x", TLS: "off"}))
	e.serve(says("web"))
	equal(t, "without a certificate", e.get("http://web.test").body, "web")
	e.setCertificates("web.test")
	equal(t, "location", e.get("http://web.test:81/a?b", claim).Get("Location"), "https://web.test:8443/a?b")
	equal(t, "TLS off", e.get("http://web.test/x").body, "web")

	e = newEdge(t, trustLoopback)
	e.serve(says("web"))
	e.setCertificates("web.test")
	equal(t, "HTTPS to a load balancer", e.get("http://web.test", claim).body, "web")
	equal(t, "HTTP to a load balancer", e.get("http://web.test").Get("Location"), "https://web.test/")
}

func TestChallenges(t *testing.T) {
	e := newEdge(t)
	e.setCertificates("web.test")
	if _, err := e.handshake("web.test", "acme-tls/1"); err == nil {
		t.Error("the handshake succeeded without a challenge")
	}
	set := *e.config.Table.Certificates()
	set.Challenges = []model.Challenge{{Host: "web.test", Token: "token", KeyAuthorization: "token.key"}}
	e.config.Table.Apply(&rpc.RoutingUpdate{Certificates: &set})
	equal(t, "answer", e.get("http://web.test"+challengePath+"token").body, "token.key")
	equal(t, "other token", e.get("http://web.test"+challengePath+"x").status, 308)
	equal(t, "other host", e.get("http://other.test"+challengePath+"token").status, 404)
	digest := sha256.Sum256([]byte("token.key"))
	for protocol, want := range map[string]bool{"acme-tls/1": true, "http/1.1": false} {
		leaf, err := e.handshake("web.test", protocol)
		check(t, err)
		equal(t, "challenge certificate for "+protocol, bytes.Contains(leaf.Raw, digest[:]), want)
	}
}
