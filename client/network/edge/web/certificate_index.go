package web

import (
	"crypto/tls"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"cube/internal/protocol/rpc"
)

// certificateIndex indexes certificates and ACME challenges by host.
type certificateIndex struct {
	source     *rpc.CertificateSet
	byHost     map[string]*certificate
	challenges map[string]*certificate // for TLS-ALPN-01
}

// certificate is a TLS certificate that is parsed on first use, so that renewing one of thousands of certificates
// doesn't delay handshakes.
type certificate struct {
	load func() (*tls.Certificate, error)
}

func (p *Proxy) currentCertificates() *certificateIndex {
	set := p.config.Table.Certificates()
	if index := p.certificates.Load(); index != nil && index.source == set {
		return index
	}
	index := &certificateIndex{source: set, byHost: map[string]*certificate{}, challenges: map[string]*certificate{}}
	for _, served := range set.Certificates {
		c := &certificate{sync.OnceValues(func() (*tls.Certificate, error) {
			pair, err := tls.X509KeyPair(served.Chain, served.Key)
			return &pair, err
		})}
		for _, host := range served.Hosts {
			index.byHost[host] = c
		}
	}
	for _, c := range set.Challenges {
		index.challenges[c.Host] = &certificate{sync.OnceValues(func() (*tls.Certificate, error) {
			return acmez.TLSALPN01ChallengeCert(acme.Challenge{KeyAuthorization: c.KeyAuthorization,
				Identifier: acme.Identifier{Type: "dns", Value: c.Host}})
		})}
	}
	p.certificates.Store(index)
	return index
}

func (index *certificateIndex) find(host string) *certificate {
	if c := index.byHost[host]; c != nil {
		return c
	}
	return index.byHost[wildcardFor(host)]
}

// covers reports whether a connection that was opened for serverName may carry requests for host.
func (index *certificateIndex) covers(serverName, host string) bool {
	c := index.find(host)
	if c == nil {
		return false
	}
	return serverName == host || c == index.find(canonicalHost(serverName))
}

func (p *Proxy) certificateFor(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	index := p.currentCertificates()
	host := canonicalHost(hello.ServerName)
	c := index.find(host)
	if slices.Equal(hello.SupportedProtos, []string{acmez.ACMETLS1Protocol}) {
		c = index.challenges[host]
	} else if c == nil && p.needsFallback(hello, index) {
		c = &p.fallback
	}
	if c == nil {
		return nil, nil // crypto/tls sends the unrecognized_name alert.
	}
	pair, err := c.load()
	if err != nil {
		p.log.log(hclog.Error, "failed to load a certificate", "host", host, "error", err)
		return nil, err
	}
	return pair, nil
}
